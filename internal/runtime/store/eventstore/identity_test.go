package eventstore

import (
	"testing"

	"github.com/google/uuid"
)

func TestPublishedIDsAreStableAndKeepTheirScopeWhenPassedOn(t *testing.T) {
	id, a := uuid.NewSHA1(uuid.Nil, nil), Identity{Name: "acme", Scoped: true}
	published := a.PublishedID(id)
	const want = "bc4d39a5-76a4-5c59-84ca-938389d2a584"
	if published.String() != want || a.EnqueuedID(published) != id {
		t.Errorf("%v is published as %v, want %v", id, published, want)
	}
	if a.PublishedID(published) == id {
		t.Error("enqueueing the published id removes the name")
	}
	if random := uuid.New(); a.PublishedID(random) != random {
		t.Error("a random id has changed")
	}
}
