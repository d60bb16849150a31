// Package brokerenv provides brokers for tests, benchmarks and the demo. Packages natsenv, kafkaenv
// and pubsubenv run a broker inside the process. Packages apachekafka, rabbitmqenv, redisenv and
// motoenv start the programs that scripts/testdeps.sh installs.
//
// # Emulators
//
// Unlike Kafka, kfake can expire a member that is waiting for a rebalance and stall the group, so
// the fault suite sets a short RebalanceTimeout. Package motoenv fails a test that breaks an AWS
// limit that moto ignores, serialises requests, and corrects the order in which moto redelivers
// expired messages.
//
// Google's pstest delivers one message of a key at a time, never repeats later messages, and
// enforces no limits. Package pubsubenv therefore adds the documented limits, and our own model of
// ordered delivery. Google's emulator has no IAM, retention or expiry, reorders negatively
// acknowledged messages, and gives messages to a pull that was cancelled.
package brokerenv
