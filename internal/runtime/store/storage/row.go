package storage

import "time"

// Row is an event ready to be inserted.
type Row struct {
	Shard       int32
	ID          ID
	Type        string
	Version     int32
	Topic       string
	Key         string // "" for none
	Payload     []byte
	ContentType string
	Headers     []byte // a JSON object, or nil
	CausationID ID     // the zero ID for none
	Policy      string // as Policy.String returns it
	Due         Due    // the zero value for events that are published at once
	IsIDChosen  bool   // by WithID or the catalogue, so the event may correct an earlier one
}

// Due specifies when a delayed event is due.
type Due struct {
	// At is the due time. If it is zero, After is the delay from now.
	At    time.Time
	After time.Duration
	// Holds makes later events with the same key wait for this one.
	Holds bool
}

// Delayed reports whether the event is published later.
func (d Due) Delayed() bool { return d.After > 0 || !d.At.IsZero() }

// IDs returns the ids of rows.
func IDs(rows []Row) []ID {
	ids := make([]ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	return ids
}
