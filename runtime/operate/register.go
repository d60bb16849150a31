package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/runtime/internal/upper/verify"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// registrar is a codec that can register the catalogue's recorded schemas.
type registrar interface {
	Register(ctx context.Context, write bool) ([]transport.Finding, error)
}

// registrationJSON is how --json prints the result for one event.
type registrationJSON struct {
	Message string `json:"message"`
	Problem bool   `json:"problem"`
}

func registerFlags(c *call) {
	c.flags.BoolVar(&c.args.write, "write", false, "register the schemas")
}

func runRegister(ctx context.Context, c *call) error {
	codec, ok := c.serviceConfig().Codec.(registrar)
	if !ok {
		return errors.New("the service has no codec that can register schemas")
	}
	ctx, cancel := context.WithTimeout(ctx, verify.TransportTimeout)
	defer cancel()
	all, failure := codec.Register(ctx, c.args.write)
	if failure == nil && len(all) == 0 {
		return c.printDone("The registry lacks none of the recorded schemas.")
	}
	for _, f := range all {
		result := registrationJSON{f.Message, f.Severity == transport.Problem}
		if result.Problem {
			failure = cmp.Or(failure, errProblems)
		}
		if !c.json {
			fmt.Fprintln(c.Stdout, result.Message)
		} else if err := c.printJSON(result); err != nil {
			return err
		}
	}
	return failure
}
