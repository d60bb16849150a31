package mysqlwatch

import (
	"database/sql/driver"
	"io"
	"reflect"
)

// rows notices a deadlock that follows the first rows of a locking read. If the inner rows lack an
// optional method, it gives the answer that database/sql would give.
type rows struct {
	driver.Rows
	conn *Conn
}

func (c *Conn) watchRows(inner driver.Rows, err error) (driver.Rows, error) {
	if err != nil || !c.Deferred {
		return inner, c.note(err)
	}
	return rows{inner, c}, nil
}

func (r rows) Next(dest []driver.Value) error { return r.conn.note(r.Rows.Next(dest)) }
func (r rows) Close() error                   { return r.conn.note(r.Rows.Close()) }

func (r rows) HasNextResultSet() bool {
	inner, ok := r.Rows.(driver.RowsNextResultSet)
	return ok && inner.HasNextResultSet()
}

func (r rows) NextResultSet() error {
	if inner, ok := r.Rows.(driver.RowsNextResultSet); ok {
		return r.conn.note(inner.NextResultSet())
	}
	return io.EOF
}

func (r rows) ColumnTypeScanType(index int) reflect.Type {
	if inner, ok := r.Rows.(driver.RowsColumnTypeScanType); ok {
		return inner.ColumnTypeScanType(index)
	}
	return reflect.TypeFor[any]()
}

func (r rows) ColumnTypeDatabaseTypeName(index int) string {
	if inner, ok := r.Rows.(driver.RowsColumnTypeDatabaseTypeName); ok {
		return inner.ColumnTypeDatabaseTypeName(index)
	}
	return ""
}

func (r rows) ColumnTypeLength(index int) (length int64, ok bool) {
	if inner, ok := r.Rows.(driver.RowsColumnTypeLength); ok {
		return inner.ColumnTypeLength(index)
	}
	return 0, false
}

func (r rows) ColumnTypeNullable(index int) (nullable, ok bool) {
	if inner, ok := r.Rows.(driver.RowsColumnTypeNullable); ok {
		return inner.ColumnTypeNullable(index)
	}
	return false, false
}

func (r rows) ColumnTypePrecisionScale(index int) (precision, scale int64, ok bool) {
	if inner, ok := r.Rows.(driver.RowsColumnTypePrecisionScale); ok {
		return inner.ColumnTypePrecisionScale(index)
	}
	return 0, 0, false
}
