package ambient

import "context"

type startingKey struct{}

// WithStarting returns a context in which Starting calls f, such as health.Monitor.Starting.
func WithStarting(ctx context.Context, f func(name string) (started func())) context.Context {
	return context.WithValue(ctx, startingKey{}, f)
}

// Starting delays the readiness of the service, if there is one, until started is called.
func Starting(ctx context.Context, name string) (started func()) {
	if f, ok := ctx.Value(startingKey{}).(func(string) func()); ok {
		return f(name)
	}
	return func() {}
}
