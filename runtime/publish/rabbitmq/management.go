package outboxrabbitmq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

var errNoManagement = errors.New("outboxrabbitmq: Server.ManagementURL is not set")

// statusError is a response of the management API other than 200.
type statusError int

func (e statusError) Error() string {
	if isUndisclosed(e) {
		return fmt.Sprintf("status %d; check the URL, and that the user has the management tag",
			int(e))
	}
	return fmt.Sprintf("status %d", int(e))
}

// isUndisclosed reports whether the management API will not tell, as opposed to having failed.
func isUndisclosed(err error) bool {
	status, _ := errors.AsType[statusError](err)
	return errors.Is(err, errNoManagement) || status == http.StatusUnauthorized ||
		status == http.StatusForbidden || status == http.StatusNotFound
}

// onlyFailure returns err unless it says that the management API will not tell.
func onlyFailure(err error) error {
	if isUndisclosed(err) {
		return nil
	}
	return err
}

// exchange is the management API's description of an exchange.
type exchange struct {
	Type, Policy string
	Durable      bool
	Arguments    map[string]any
	bindings     []exchangeBinding
}

type exchangeBinding struct {
	Destination string
	Type        string `json:"destination_type"`
	Key         string `json:"routing_key"`
}

func (b exchangeBinding) isIndirect() bool { return b.Type != "queue" }

func (s Server) exchange(ctx context.Context, name string) (e exchange, err error) {
	if err = s.get(ctx, "exchanges", name, "", &e); err == nil {
		err = s.get(ctx, "exchanges", name, "/bindings/source", &e.bindings)
	}
	return e, err
}

// queueInfo is the management API's description of a queue.
type queueInfo struct {
	Type      string
	Durable   bool
	Arguments map[string]any
	Members   []string
	Policy    any `json:"effective_policy_definition"` // an empty array on some versions
}

func (s Server) queue(ctx context.Context, name string) (q queueInfo, err error) {
	err = s.get(ctx, "queues", name, "", &q)
	return q, err
}

// problems lists the arguments that can lose or reorder events.
func (q queueInfo) problems() []string {
	settings := map[string]any{}
	for key := range argumentsOf(queueConfig{}) {
		settings[key] = "unset"
	}
	maps.Copy(settings, q.Arguments)
	return settingProblems(settings, "x-")
}

// defaultDeliveryLimit applies to quorum queues from RabbitMQ 4 on.
const defaultDeliveryLimit = 20

// deliveryLimit returns how often a server of the given version delivers a message, or 0 for no
// limit. Of the argument and the policy, the lower one that is not negative applies.
func (q queueInfo) deliveryLimit(version string) int {
	policy, _ := q.Policy.(map[string]any)
	var limits []int
	isNegative := false
	for _, setting := range []any{q.Arguments["x-delivery-limit"], policy["delivery-limit"]} {
		if n, err := strconv.Atoi(fmt.Sprint(setting)); err == nil && n < 0 {
			isNegative = true
		} else if err == nil {
			limits = append(limits, n)
		}
	}
	switch isOld := strings.HasPrefix(version, "3."); {
	case q.Type != "quorum":
		return 0
	case isOld && isNegative: // see noDeliveryLimit
		return 1
	case len(limits) > 0 && slices.Min(limits) < noDeliveryLimit:
		return slices.Min(limits) + 1
	case len(limits) > 0 || isNegative || isOld:
		return 0
	}
	return defaultDeliveryLimit + 1
}

// nodes returns the size of the cluster. Listing it needs the monitoring tag, without which each
// URL counts as a node.
func (s Server) nodes(ctx context.Context) int {
	var nodes []struct{}
	if s.read(ctx, "nodes?columns=name", &nodes) != nil {
		return len(s.URLs)
	}
	return len(nodes)
}

const maxResponseBytes = 16 << 20

// get reads an object of the virtual host from the management API.
func (s Server) get(ctx context.Context, kind, name, suffix string, into any) error {
	uri, _ := amqp.ParseURI(s.latest().URLs[0]) // validated
	var config amqp.Config
	if config.Properties = amqp.NewConnectionProperties(); s.Configure != nil {
		s.Configure(&config)
	}
	path := kind + "/" + url.PathEscape(cmp.Or(config.Vhost, uri.Vhost)) + "/" +
		url.PathEscape(name) + suffix
	if err := s.read(ctx, path, into); err != nil {
		return fmt.Errorf("outboxrabbitmq: read %q from the management API: %w", name, err)
	}
	return nil
}

func (s Server) read(ctx context.Context, path string, into any) error {
	s = s.latest()
	if s.ManagementURL == "" {
		return errNoManagement
	}
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	uri, _ := amqp.ParseURI(s.URLs[0]) // validated
	base := broker.ParseURL(s.ManagementURL)
	user := cmp.Or(base.User, url.UserPassword(uri.Username, uri.Password))
	base.User = nil
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		strings.TrimSuffix(base.String(), "/")+"/api/"+path, nil)
	if err != nil {
		return err
	}
	request.Close = true // requests are rare, and a kept connection could go silent
	password, _ := user.Password()
	request.SetBasicAuth(user.Username(), password)
	return readJSON(cmp.Or(s.HTTPClient, http.DefaultClient), request, into)
}

func readJSON(client *http.Client, request *http.Request, into any) error {
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return statusError(response.StatusCode)
	}
	decoder := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes))
	decoder.UseNumber()
	return decoder.Decode(into)
}
