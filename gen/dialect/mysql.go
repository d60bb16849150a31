package dialect

import (
	"fmt"
	"strings"
)

// mysql describes MySQL and MariaDB with go-sql-driver/mysql.
var mysql = Dialect{
	Engine:        "mysql",
	Name:          "MySQL",
	MaxIdentifier: 64,
	MaxPrefix:     31,
	Quote:         doubling("`"),
	Literal:       mysqlLiteral,
	Tx:            databaseSQL.Tx,
	Drivers:       []*Driver{databaseSQLWith("mysqlstore")},
}

// mysqlLiteral writes text in hexadecimal if its meaning could depend on the SQL mode, the
// character set or the way a tool splits statements.
func mysqlLiteral(text string) string {
	special := func(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune(`'\;?`, r) }
	if strings.ContainsFunc(text, special) {
		return fmt.Sprintf("X'%x'", text)
	}
	return "'" + text + "'"
}
