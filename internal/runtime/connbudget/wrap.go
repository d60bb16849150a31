package connbudget

import (
	"database/sql/driver"

	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
)

// Wrap returns a connection that yields to the budget, and calls closed after Close.
func Wrap(c driver.Conn, m *Member, closed func()) driver.Conn {
	return sqlconn.Wrap(c, m.CheckReuse, closed)
}
