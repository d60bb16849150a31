package rabbitmqenv

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
)

// Address returns the host and port of the AMQP listener.
func (s *Server) Address() string { return fmt.Sprint("127.0.0.1:", s.ports.amqp) }

// URL returns the administrator's URL for a server or a proxy. Append a virtual host if needed.
func URL(address string) string { return "amqp://" + User + ":" + Password + "@" + address + "/" }

// ManagementURL returns the address of the management plugin.
func (s *Server) ManagementURL() string { return fmt.Sprint("http://127.0.0.1:", s.ports.http) }

// API calls the management API at a path below /api/, and returns the response's body.
func (s *Server) API(ctx context.Context, method, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, s.ManagementURL()+"/api/"+path,
		strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Close = true
	request.SetBasicAuth(User, Password)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return text, err
}

// Eval evaluates an Erlang expression on the node, like rabbitmqctl eval but without starting a VM.
func (s *Server) Eval(ctx context.Context, expression string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(s.erlang, "../lib/erlang/bin/erl_call"),
		"-address", fmt.Sprint("127.0.0.1:", s.ports.dist), "-R", "-e")
	cmd.Env, cmd.Stdin = s.environment(), strings.NewReader(expression+".\n")
	out, err := cmd.CombinedOutput()
	value, ok := strings.CutPrefix(strings.TrimSpace(string(out)), "{ok, ")
	if err != nil || !ok {
		return "", fmt.Errorf("evaluate %s: %s (%v)", expression, out, err)
	}
	return strings.TrimSuffix(value, "}"), nil
}

// Messages returns the number of undelivered and unacknowledged messages in a quorum queue. AMQP
// omits the latter, and the management API is up to five seconds behind.
func (s *Server) Messages(ctx context.Context, vhost, queue string) (n int, err error) {
	out, err := s.Eval(ctx, fmt.Sprintf(`
		{ok, Q} = rabbit_amqqueue:lookup(rabbit_misc:r(<<%q>>, queue, <<%q>>)),
		{ok, {_, N}, _} = ra:local_query(amqqueue:get_pid(Q),
			fun rabbit_fifo:query_messages_total/1),
		N`, vhost, queue))
	if err == nil {
		_, err = fmt.Sscan(out, &n)
	}
	return n, err
}

// SetAlarm starts or ends a memory alarm.
func (s *Server) SetAlarm(ctx context.Context, on bool) error {
	limit := 0.6
	if on {
		limit = 0
	}
	_, err := s.Eval(ctx, fmt.Sprintf("vm_memory_monitor:set_vm_memory_high_watermark(%v)", limit))
	return err
}

// SyncTopology writes new queues' metadata to disk. RabbitMQ delays that, and does not recover a
// queue that was declared just before a kill.
func (s *Server) SyncTopology(ctx context.Context) error {
	_, err := s.Eval(ctx, "[dets:sync(T) || T <- dets:all()], catch mnesia:sync_log(), ok")
	return err
}
