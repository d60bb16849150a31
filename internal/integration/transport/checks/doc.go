// Package checks tests the checks of every broker: that an operator's change nothing, and that a
// service holds or reports the events that a broker would lose.
package checks
