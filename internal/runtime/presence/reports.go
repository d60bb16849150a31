package presence

import (
	"context"
	"encoding/json"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Keep is how long a report or an announcement stays in a store without a renewal.
const Keep = time.Hour

// announcement is stored among the process reports, once for each distinct set of consumers.
type announcement struct {
	Events   map[string][]string `json:"roster"`            // by consumer
	Receiver string              `json:"receiver,omitzero"` // see NewRoster
}

// record is a row of a eventstore.ProcessStore. A process's report has a Name, an announcement has
// Events, and the row of probeAnnouncements has neither.
type record struct {
	Name string `json:"name"`
	announcement
	age time.Duration
}

// parseRecord decodes a row. An unreadable row has only its age.
func parseRecord(row eventstore.Process) (r record) {
	if json.Unmarshal([]byte(row.Report), &r) != nil {
		r = record{}
	}
	r.age = row.Age.Abs() // the clock may have been set back
	return r
}

// Reports returns the rows in which processes have recently reported on themselves. Package survey
// defines their contents.
func Reports(
	ctx context.Context, store eventstore.ProcessStore,
) (all []eventstore.Process, _ error) {
	rows, err := store.ListProcesses(ctx)
	for _, row := range rows {
		if r := parseRecord(row); r.Name != "" && r.age < Keep {
			row.Age = r.age
			all = append(all, row)
		}
	}
	return all, err
}

// Sweep deletes the reports and announcements that are older than Keep.
func Sweep(ctx context.Context, store eventstore.ProcessStore) error {
	rows, err := store.ListProcesses(ctx)
	for _, row := range rows {
		if err == nil && parseRecord(row).age > Keep {
			err = store.SaveProcess(ctx, eventstore.Process{ID: row.ID})
		}
	}
	return err
}
