package inbox

// Intercept replaces each route with around(route) and returns the inbox. Call it before the inbox
// handles messages. The new route runs in the handler's transaction, and can measure handlers or
// inject failures in tests.
func (i *Inbox[Tx]) Intercept(around func(Route[Tx]) Route[Tx]) *Inbox[Tx] {
	for typeName, route := range i.routes {
		i.routes[typeName] = around(route)
	}
	return i
}
