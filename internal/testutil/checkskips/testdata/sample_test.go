package sample

import "testing"

func TestPasses(t *testing.T) { t.Log("noise") }

func TestSkips(t *testing.T) {
	t.Run("listed", func(t *testing.T) { t.Skip("not applicable") })
	t.Run("unlisted", func(t *testing.T) { t.Skip("no server") })
}
