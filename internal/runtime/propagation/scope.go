package propagation

import "fmt"

// Scope is the catalogue's statement of which header names the tenant. The zero value keeps no
// tenants apart.
type Scope struct {
	Header string
	// FirstTenant is the value of the header whose ids are those of a catalogue without a scope.
	FirstTenant string
}

// Qualifier returns the text that sets apart the derived ids and unique values of the tenant that
// the headers name. It returns "" if those need none, and an error if the header is missing.
func (s Scope) Qualifier(headers map[string]string) (string, error) {
	if s.Header == "" {
		return "", nil
	}
	switch tenant := headers[s.Header]; tenant {
	case "":
		return "", fmt.Errorf("the header %q is missing, and the catalogue's scope needs it to "+
			"detect duplicates; set it with outbox.ContextWithHeader", s.Header)
	case s.FirstTenant:
		return "", nil
	default:
		return tenant, nil
	}
}
