package gomod

// Mend is the former name of ImportPathProblem.
//
// Deprecated: Use [ImportPathProblem].
func Mend(name string) string { return ImportPathProblem(name) }
