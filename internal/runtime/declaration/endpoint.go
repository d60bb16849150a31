package declaration

import "time"

// Endpoint is an endpoint's declaration in the catalogue.
type Endpoint[Error any] struct {
	Name     string
	Unscoped bool     // all callers share one set of keys
	TextKey  bool     // keys are printable ASCII rather than UUIDs
	Ignore   []string // JSON members left out of the fingerprint; dots separate nested names
	Headers  []string // response headers stored in addition to the standard ones
	Errors   []Error

	// OptionalKey accepts requests without a key. They get a transaction, but every retry is
	// applied again. idempotency.FinishHandler ignores it.
	OptionalKey bool
	// Request is a value of the request's struct, or nil. A retry matches whether it sends a
	// field's default or omits the field.
	Request any
	// Response is a value of the response's struct if that holds personal data, and otherwise nil.
	Response any
	// PublicRequest and PublicResponse list the public members of a struct with personal data. The
	// values of the others are removed from errors.
	PublicRequest, PublicResponse []string

	TTL              time.Duration // how long a key lasts; defaults to 24 hours
	Timeout          time.Duration // of the handler; defaults to 10 seconds
	Wait             time.Duration // for a running request with the same key
	FinishWait       time.Duration // for the job that finishes a request
	MaxRequestBytes  int           // defaults to 1 MiB
	MaxResponseBytes int           // defaults to 256 KiB

	Isolation string   // as in inbox.Config
	Emits     []string // as in inbox.Config

	Method, Path string
	Params       []Param
	Status       int // of a success; defaults to 200
	// NewResponse, if set, returns a pointer to the struct that a job's result is reduced to.
	NewResponse func() any
	// Finish reports that a job produces the response.
	Finish bool
}

// Param is a request field that is sent in the path.
type Param struct {
	Name   string // in the path, without braces
	Member string // in JSON
	Number bool   // the member is a JSON number
}
