//go:build unix && servers

package sqs_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// testLimits relies on motoenv, which fails the test if a request breaks a limit.
func testLimits(w *world) {
	awkward := event(strings.Repeat("é \uFFFF", 170), "\"\uFFFE\\\\\uFFFF\"")
	awkward.Headers = map[string]string{"AWS.x": "", "a|b": "\x01\uFFFE"}
	for i := range 20 {
		awkward.Headers[fmt.Sprint("h", i)] = "v"
	}
	w.publish(awkward)
	r := w.consume()
	got := w.next(r)
	if got.Key != awkward.Key || !maps.Equal(got.Headers, awkward.Headers) ||
		string(got.Payload) != `"\ufffe\\\uffff"` {
		w.Errorf("got key %q, headers %q and payload %s", got.Key, got.Headers, got.Payload)
	}

	limit, err := w.publisher.MaxPayload(w.Context(), topic)
	w.must(err)
	batch := events(30, "")
	for i, size := range []int{maxBytes[w.via], 0, limit, limit / 2, limit / 2, limit / 2} {
		batch[i].Payload = []byte(`"` + strings.Repeat("x", size) + `"`)
	}
	batch[1].Payload = []byte("\"\xff\"")
	errs := w.publisher.PublishBatch(w.Context(), batch)
	w.expectError(errs[0], outbox.ErrPermanent, "MaximumMessageSize")
	w.expectError(errs[1], outbox.ErrPermanent, "UTF-8")
	w.must(errors.Join(errs[2:]...))
	for range batch[2:] {
		w.next(r)
	}
}

// testDeduplicationIDs reads the requests, because moto forgets an id when it deletes the message.
func testDeduplicationIDs(w *world) {
	entries := make(chan motoenv.Entry, 10)
	w.moto.Intercept(func(_ http.ResponseWriter, r motoenv.Request) bool {
		for _, e := range r.Entries {
			entries <- e
		}
		return false
	})
	m := event("k", "{}")
	version, forOne, replay := *m, *m, *m
	version.Version, forOne.OnlyFor, replay.OnlyFor, replay.ReplayID = 2, "a", "a", uuid.New()
	ids, groups := map[string]bool{}, map[string]bool{}
	for _, m := range append(events(2, ""), m, m, &version, &forOne, &replay) {
		w.publish(m)
		e := <-entries
		ids[e.MessageDeduplicationID], groups[e.MessageGroupID] = true, true
	}
	// A key that moved to another group in a later release would lose its order.
	const group = "key-8254c329a92850f6d539dd376f4816ee2764517da5e0235514af433164480d7a"
	if len(ids) != 6 || len(groups) != 3 || !groups[group] {
		w.Errorf("got %d ids and the groups %v, want 6 ids and 3 groups", len(ids), groups)
	}
}

func (w *world) expectAttempt(err error) {
	w.Helper()
	if err == nil || errors.Is(err, outbox.ErrUnreachable) || errors.Is(err, outbox.ErrPermanent) ||
		strings.Contains(err.Error(), "poison") {
		w.Errorf("got %v, want a rejection without the payload", err)
	}
}

func testRefusedRequest(w *world) {
	w.moto.Intercept(func(out http.ResponseWriter, r motoenv.Request) bool {
		return strings.Contains(fmt.Sprint(r.Entries), "poison") &&
			motoenv.Fail(400, "InvalidParameterValue", "poison is invalid")(out, r)
	})
	before, after := event("k", "1"), event("k", "2")
	errs := w.publisher.PublishBatch(w.Context(),
		[]*outbox.Message{before, event("p", `"poison"`), after})
	w.expectAttempt(errs[1])
	w.must(errors.Join(errs[0], errs[2]))
	w.expect(w.consume(), before, after)
}

func testFailedEntries(w *world) {
	w.publish(event("k", "{}"))
	w.moto.Intercept(func(out http.ResponseWriter, r motoenv.Request) bool {
		response := `{"Successful": [{"Id": "2"}], "Failed": [{"Id": "1", "Code": "InternalError"},
			{"Id": "0", "Code": "InvalidParameterValue", "Message": "poison"}]}`
		if r.IsSNS {
			response = `<PublishBatchResponse><PublishBatchResult>
				<Successful><member><Id>2</Id></member></Successful>
				<Failed><member><Id>1</Id><Code>InternalError</Code></member>
				<member><Id>0</Id><Code>InvalidParameter</Code><Message>poison</Message></member>
				</Failed></PublishBatchResult></PublishBatchResponse>`
		}
		fmt.Fprint(out, response)
		return true
	})
	errs := w.publisher.PublishBatch(w.Context(), events(4, ""))
	w.expectAttempt(errs[0])
	w.expectError(errs[1], outbox.ErrUnreachable, "InternalError")
	w.must(errs[2])
	w.expectError(errs[3], outbox.ErrUnreachable, "no result")
}

func testOutages(w *world) {
	w.publish(event("k", "{}"))
	for code, status := range map[string]int{
		"SignatureDoesNotMatch": 403, "ExpiredToken": 403, "AccessDenied": 403, "KmsDisabled": 403,
		"RequestThrottled": 400, "ServiceUnavailable": 503,
	} {
		w.moto.Intercept(motoenv.Fail(status, code, "x-amz-security-token:hunter2"))
		err := w.publisher.Publish(w.Context(), event("k", "{}"))
		w.expectError(err, outbox.ErrUnreachable, code)
		setup := w.ensureQueue(w.account)
		if errors.Is(setup, outbox.ErrUnreachable) == (status == 403) {
			w.Errorf("%s: Ensure is misclassified: %v", code, setup)
		}
		all := errors.Join(err, setup, w.publisher.CheckTopic(w.Context(), topic))
		if strings.Contains(all.Error(), "hunter2") {
			w.Errorf("an error contains the token: %v", all)
		}
	}
}

func testNoSubscription(w *world) {
	m := event("k", "{}")
	m.Topic = "other"
	w.expectFinding(w.publisher.CheckTopic(w.Context(), "other"), problem, "NotFound")
	w.expectError(w.publisher.Publish(w.Context(), m), outbox.ErrUnreachable, "NotFound")
	w.must(transporttest.EnsureTopics(w.Context(), w.transport(), "other"))
	w.expectFinding(w.publisher.CheckTopic(w.Context(), "other"), warning, "no subscription")
	w.expectError(w.publisher.Publish(w.Context(), m), outbox.ErrUnreachable, "no subscription")
	w.ensure("first", "other")
	first := w.consume()
	w.ensure("second", "other")
	w.publish(m)
	w.expect(first, m)
	w.expect(w.consume(), m)
}
