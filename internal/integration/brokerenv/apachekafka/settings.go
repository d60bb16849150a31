package apachekafka

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// settings returns the properties of a KRaft node that is both broker and controller. Timeouts are
// short and internal topics small, so that tests recover from failures quickly.
func settings(id int, address string, controllers []string) map[string]string {
	var voters []string
	for i, controller := range controllers {
		voters = append(voters, fmt.Sprint(i, "@", controller))
	}
	replicas := min(3, len(controllers))
	all, inSync := strconv.Itoa(replicas), strconv.Itoa(max(1, replicas-1))
	return map[string]string{
		"node.id":                   strconv.Itoa(id),
		"process.roles":             "broker,controller",
		"listeners":                 "PLAINTEXT://" + address + ",CONTROLLER://" + controllers[id],
		"advertised.listeners":      "PLAINTEXT://" + address,
		"controller.listener.names": "CONTROLLER",
		"controller.quorum.voters":  strings.Join(voters, ","),

		"auto.create.topics.enable":                "false",
		"default.replication.factor":               all,
		"min.insync.replicas":                      inSync,
		"offsets.topic.replication.factor":         all,
		"offsets.topic.num.partitions":             "3",
		"transaction.state.log.replication.factor": all,
		"transaction.state.log.min.isr":            inSync,
		"transaction.state.log.num.partitions":     "1",
		"log.cleaner.dedupe.buffer.size":           "2097152",

		"broker.heartbeat.interval.ms":             "2000",
		"broker.session.timeout.ms":                "120000", // a busy broker must not be fenced
		"initial.broker.registration.timeout.ms":   "300000",
		"group.initial.rebalance.delay.ms":         "0",
		"group.min.session.timeout.ms":             "1000",
		"group.consumer.min.session.timeout.ms":    "6000",
		"group.consumer.session.timeout.ms":        "6000",
		"group.consumer.min.heartbeat.interval.ms": "200",
		"group.consumer.heartbeat.interval.ms":     "200",
	}
}

// freeAddresses reserves n loopback addresses.
func freeAddresses(n int) (all []string, _ error) {
	for range n {
		port, err := process.FreePort()
		if err != nil {
			return nil, err
		}
		all = append(all, fmt.Sprint("127.0.0.1:", port))
	}
	return all, nil
}
