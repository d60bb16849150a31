package importer

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

// brokerNaming returns the function by which one of our transports could have derived a name from a
// topic, or nil. The transports are in other modules, so this file repeats their rules, which never
// change because deployments rely on them.
func brokerNaming(name string) func(topic string) string {
	switch {
	case strings.HasSuffix(name, ".fifo"):
		return snsName
	case strings.HasPrefix(name, "x-"):
		return pubSubID
	case strings.Contains(name, "_") && !notInStreamName.MatchString(name):
		return streamName
	}
	return nil
}

var (
	notInStreamName = regexp.MustCompile(`[^\w-]`)

	plainSNSName = regexp.MustCompile(`^\w+(\.\w+)*$`)
	notInSNSName = regexp.MustCompile(`\W`)

	plainPubSubID = regexp.MustCompile(`^[A-Za-z][\w.~+%-]{2,254}$`)
	notInPubSubID = regexp.MustCompile(`[^\w.~-]`)
)

// streamName repeats validName of package outboxnats.
func streamName(topic string) string { return notInStreamName.ReplaceAllString(topic, "_") }

// snsName repeats outboxsqs.Name.
func snsName(topic string) string {
	name := notInSNSName.ReplaceAllString(topic, "-")
	if len(name) > 75 || !plainSNSName.MatchString(topic) {
		name = fmt.Sprintf("%.61s--%.6x", name, sha256.Sum256([]byte(topic)))
	}
	return name + ".fifo"
}

// pubSubID repeats validID of package outboxpubsub.
func pubSubID(topic string) string {
	if plainPubSubID.MatchString(topic) && !strings.HasPrefix(strings.ToLower(topic), "goog") {
		return topic
	}
	valid := notInPubSubID.ReplaceAllString(topic, "-")
	return fmt.Sprintf("x-%.200s-%.6x", valid, sha256.Sum256([]byte(topic)))
}

// resourcePrefix matches what precedes a topic's name in the ARN of an SNS topic, in the name of a
// Pub/Sub topic, and in that of a Pub/Sub subscription that our transport has created.
var resourcePrefix = regexp.MustCompile(`^arn:[^:]*:sns:.*:|^(.*/)?projects/[^/]+/topics/|^.*~`)

// topicIn returns the part of a resource's name that is the broker's name for its topic.
func topicIn(resource string) string { return resourcePrefix.ReplaceAllString(resource, "") }
