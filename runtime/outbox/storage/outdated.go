package storage

// BaseStore exists only for the compiler's error message. The stores that release 0.8 and earlier
// releases generated embed this name, and fail to compile before they reach their own check of the
// runtime's version. The compiler prints the type parameter's name, which says what to do.
type BaseStore[This_code_is_outdated__regenerate_it_with_go_generate any] struct{}
