//go:build servers

package consumers_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }
