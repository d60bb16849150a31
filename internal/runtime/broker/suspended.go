package broker

import "errors"

// ErrSuspended marks the refusal of a message whose store is suspended, until the time that the
// list of stores states.
var ErrSuspended = errors.New("the store is suspended")
