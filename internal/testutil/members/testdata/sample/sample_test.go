package sample

// The members that a test declares are not members of the package.

const OfTest Result = 8

func ForTest() Result { return OfTest }
