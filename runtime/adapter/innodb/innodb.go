// Package innodb saves round trips on MySQL and MariaDB.
package innodb

import (
	"database/sql/driver"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/mysqlwatch"
)

// Watch returns a connector whose connections show their statements to the store. Transact,
// Atomically and consumers then need fewer round trips to guard their transactions. Pass the result
// to sql.OpenDB. The connector passes on arguments and results unchanged.
func Watch(c driver.Connector) driver.Connector { return mysqlwatch.Connector{Connector: c} }
