// Package tails runs the conformance tests of lost tails, which package transporttest has, on NATS,
// Redis and Kafka. It also tests what each of those brokers can do to a position.
package tails
