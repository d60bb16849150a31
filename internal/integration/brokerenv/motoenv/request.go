package motoenv

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Request has the fields of an SQS or SNS request that tests look at.
type Request struct {
	Action                                                  string
	IsSNS                                                   bool
	Entries                                                 []Entry
	WaitTimeSeconds, MaxNumberOfMessages, VisibilityTimeout int
}

// Entry is an entry of a batch request.
type Entry struct {
	ID, MessageBody, MessageGroupID, MessageDeduplicationID string
	MessageAttributes                                       map[string]Attribute
	VisibilityTimeout                                       int
}

// Attribute is a message attribute.
type Attribute struct{ DataType, StringValue string }

func parse(header http.Header, body []byte) (r Request, err error) {
	if action, ok := strings.CutPrefix(header.Get("X-Amz-Target"), "AmazonSQS."); ok {
		r.Action, err = action, json.Unmarshal(body, &r)
		return r, err
	}
	form, err := url.ParseQuery(string(body))
	r.Action, r.IsSNS = form.Get("Action"), true
	for i := 1; ; i++ {
		get := func(path ...any) string {
			return form.Get(fmt.Sprint("PublishBatchRequestEntries.member.", i, ".") +
				fmt.Sprint(path...))
		}
		e := Entry{
			ID: get("Id"), MessageBody: get("Message"), MessageAttributes: map[string]Attribute{},
			MessageGroupID:         get("MessageGroupId"),
			MessageDeduplicationID: get("MessageDeduplicationId"),
		}
		if e.ID == "" {
			return r, err
		}
		const attribute = "MessageAttributes.entry."
		for j := 1; get(attribute, j, ".Name") != ""; j++ {
			e.MessageAttributes[get(attribute, j, ".Name")] = Attribute{
				get(attribute, j, ".Value.DataType"), get(attribute, j, ".Value.StringValue"),
			}
		}
		r.Entries = append(r.Entries, e)
	}
}

var (
	validID       = regexp.MustCompile(`^[!-~]{1,128}$`)
	validName     = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	reservedNames = regexp.MustCompile(`(?i)^(aws|amazon)\.`)
)

func isXML(s string) bool {
	return s != "" && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF
	})
}

func (r Request) checkLimits() (err error) {
	require := func(ok bool, limit string) {
		if !ok {
			err = errors.Join(err, errors.New(limit))
		}
	}
	require(len(r.Entries) <= 10 && r.MaxNumberOfMessages <= 10, "a batch has at most 10 entries")
	require(r.WaitTimeSeconds <= 20, "a poll lasts at most 20 s")
	size, visibility := 0, r.VisibilityTimeout
	for _, e := range r.Entries {
		visibility = max(visibility, e.VisibilityTimeout)
		if r.Action != "SendMessageBatch" && r.Action != "PublishBatch" {
			continue
		}
		require(isXML(e.MessageBody), "a body has one or more XML characters")
		require(validID.MatchString(e.MessageGroupID) &&
			validID.MatchString(e.MessageDeduplicationID), "an id has 1 to 128 ASCII characters")
		require(len(e.MessageAttributes) <= 10, "a message has at most 10 attributes")
		size += len(e.MessageBody)
		for name, a := range e.MessageAttributes {
			require(validName.MatchString(name) && !reservedNames.MatchString(name) &&
				len(name) <= 256 && isXML(a.StringValue), "an attribute is invalid")
			size += len(name) + len(a.DataType) + len(a.StringValue)
		}
	}
	require(visibility <= 12*60*60, "a visibility timeout is at most 12 h")
	require(size <= 256<<10 || !r.IsSNS && size <= 1<<20, "the batch is too large")
	return err
}
