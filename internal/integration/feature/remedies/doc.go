// Package remedies tests that the command which status gives for a problem resolves that problem.
package remedies
