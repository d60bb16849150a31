// Package ids has custom types as teams usually declare them.
package ids

import (
	"errors"

	"github.com/google/uuid"
)

type (
	Tenant string
	User   uuid.UUID
	Number int
	SKU    string
)

func (s *SKU) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return errors.New("empty SKU")
	}
	*s = SKU(text)
	return nil
}
