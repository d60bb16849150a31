package broker

// Direct is embedded, under an unexported alias, by transports that deliver without a broker.
type Direct struct{}

func (Direct) isDirect() {}

// IsDirect reports whether a transport embeds Direct.
func IsDirect(transport any) bool {
	_, ok := transport.(interface{ isDirect() })
	return ok
}
