package enclosing

import "context"

// AttachedKey is the key under which the gin adapter attaches a handler's context to the
// *gin.Context. Handlers often pass the latter on as their context, but by default it finds only
// values with string keys. Atomically would then miss the transaction, and commit on its own.
const AttachedKey = "outboxgen.context"

// Holder returns the context in which to look key up: ctx, or else the context attached to ctx.
func Holder(ctx context.Context, key any) context.Context {
	if ctx.Value(key) == nil {
		if attached, ok := ctx.Value(AttachedKey).(context.Context); ok {
			return attached
		}
	}
	return ctx
}

// Value returns the value of key in ctx, or else in the context attached to ctx. Functions that an
// endpoint's handler can call use it instead of ctx.Value.
func Value(ctx context.Context, key any) any { return Holder(ctx, key).Value(key) }
