package jobs

import (
	"testing"
	"time"
)

func TestConfigValidation(t *testing.T) {
	for c, valid := range map[Config]bool{
		{}: true, {MaxAttempts: -1}: true, {MinRetryDelay: 2 * time.Hour}: true,
		{MaxRetryDelay: 1}: true, {MinRetryDelay: 2, MaxRetryDelay: 1}: false,
		{Lease: 30}: false, {Timeout: -1}: false, {MaxAttempts: -2}: false,
	} {
		if err := c.withDefaults().validate(); (err == nil) != valid {
			t.Errorf("%+v: got %v, want valid = %t", c, err, valid)
		}
	}
}
