package inbox

// AddDeadMessageParams exists only for the compiler's error message, like storage.BaseStore. It is
// the first name that fails in the store that an earlier release generated for consumers.
type AddDeadMessageParams[This_code_is_outdated__regenerate_it_with_go_generate any] struct{}
