package catalogue

var isolations = []string{"read_committed", "repeatable_read", "serializable"}

const isolationHelp = "the isolation level of the handler's transaction; default: the database's"
