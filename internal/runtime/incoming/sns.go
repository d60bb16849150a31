package incoming

import (
	"encoding/json"
	"fmt"
)

// Notification is a message in the envelope that Amazon SNS adds without raw delivery.
type Notification struct {
	ID, TopicARN, Body string
	Attributes         map[string]string
}

// UnwrapSNS returns the notification in body, or false if body is not an SNS envelope.
func UnwrapSNS(body []byte) (Notification, bool) {
	var e struct {
		Type, MessageId, TopicArn, Message string
		MessageAttributes                  map[string]struct{ Value any }
	}
	if json.Unmarshal(body, &e) != nil || e.Type != "Notification" || e.TopicArn == "" {
		return Notification{}, false
	}
	n := Notification{e.MessageId, e.TopicArn, e.Message, map[string]string{}}
	for name, attribute := range e.MessageAttributes {
		n.Attributes[name] = fmt.Sprint(attribute.Value)
	}
	return n, true
}
