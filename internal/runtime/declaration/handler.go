package declaration

// Handler identifies a consumer, a queue or an endpoint in a binding.Set.
type Handler struct {
	Name    string // as operators know it
	Field   string // in the generated Handlers
	Handled bool   // whether this program has the handler
}
