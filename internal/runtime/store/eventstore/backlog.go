package eventstore

// BacklogLimit caps the counts of a backlog, to keep counting cheap. A relay with an Observer
// also counts the rest, less often, so that one topic's backlog hides no alert.
const BacklogLimit = 100_000
