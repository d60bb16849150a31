package declaration

import (
	"fmt"
	"reflect"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// Job is the catalogue's description of one version of a job. Zero values select the defaults.
type Job struct {
	Name               string
	Version            int
	Queue              string
	Priority           string // high, normal or low
	Isolation          string // as in inbox.Config
	Timeout, Retention time.Duration
	Retry              outbox.Retry
	Keyed              bool
	KeyField           string // as in outbox.EventType
	Parks              bool   // later jobs of the key do not wait behind a dead one
	Unique             string // pending, unfinished, period or ""
	UniquePeriod       time.Duration
	Cron, Zone         string
	SkipMissed         bool
	RunMissed          bool // run every missed tick, not only the last
	// SetsState reports that the unique fields describe a state to which the job's key can return.
	// A twin then stops counting once any other job follows it in its key.
	SetsState bool
	// Args is the zero value of the arguments.
	Args JobArgs
	// PublicArgs and PublicResult list the members that hold no personal data.
	// PublicResult is nil if the job declares no result.
	PublicArgs, PublicResult []string
	// Result is the zero value of the result if that holds personal data, and otherwise nil.
	Result any
	// HasSubject reports that an argument names the person whom the job is about.
	HasSubject bool
	// Answers lists the error codes of the endpoints that the job finishes. It is nil if unknown.
	Answers []string
	// Emits is as in inbox.Config.
	Emits []string
	// Propagate lists the headers that a job takes from the context of its enqueue, and that the
	// contexts of its handlers have again. See outbox.ContextWithHeader.
	Propagate []string
	// Scope makes the tenant part of the job's unique value.
	Scope outbox.Scope
	// OnDead reports that the job's Route must have a death handler, which may emit DeadEmits.
	OnDead    bool
	DeadEmits []string
}

// String returns the name and version, such as payment.capture@1.
func (t *Job) String() string { return storage.TypeName(t.Name, t.Version) }

// Decode reads stored arguments. Its error contains no values.
func (t *Job) Decode(data []byte) (JobArgs, error) {
	v := reflect.New(reflect.TypeOf(t.Args))
	if err := payload.Unmarshal(data, v.Interface()); err != nil {
		return nil, fmt.Errorf("decode the arguments: %w", err)
	}
	return v.Elem().Interface().(JobArgs), nil
}

// JobArgs is implemented by the generated argument types.
type JobArgs interface {
	OutboxJob() JobSpec
}

// JobSpec describes one job's arguments.
type JobSpec struct {
	Type   *Job
	Key    string
	Unique []string // the values of the unique fields
}

// Rate is jobs.Rate, which describes it.
type Rate struct {
	Jobs int
	Per  time.Duration
}
