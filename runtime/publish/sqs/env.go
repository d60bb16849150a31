package outboxsqs

import (
	"errors"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// TransportFromEnv returns a transport for the SNS topics under SNS_TOPIC_PREFIX, which has the
// form arn:aws:sns:REGION:ACCOUNT:. On first use it loads the SDK's usual credentials or, if
// SQS_EMULATOR_URL is set, uses that endpoint with dummy ones. If a variable is invalid, the
// transport's methods return an error.
//
// SQS_QUEUES overrides config.Queues, as in uploads=bucket-events,audit=audit.fifo, and
// OUTBOXGEN_SQS_ACCEPT_LOSS overrides config.AcceptLoss.
func TransportFromEnv(config TransportConfig) *Transport {
	t := &Transport{config: config}
	prefix, emulator := t.env.String("SNS_TOPIC_PREFIX"), t.env.String("SQS_EMULATOR_URL")
	if entries := broker.List(t.env.String("SQS_QUEUES")); len(entries) > 0 {
		t.config.Queues = map[string]string{}
		for _, entry := range entries {
			consumer, queue, _ := strings.Cut(entry, "=")
			if t.config.Queues[consumer] = queue; queue == "" {
				t.env.Errorf("SQS_QUEUES is invalid; list CONSUMER=QUEUE")
			}
		}
	}
	if t.env.String(acceptVariable) != "" {
		t.config.AcceptLoss = t.env.Bool(acceptVariable)
	}
	t.account = sync.OnceValues(func() (Account, error) {
		if err := t.env.Err(); err != nil {
			return Account{}, err
		}
		parts := strings.Split(prefix, ":")
		if len(parts) != 6 || parts[5] != "" {
			return Account{}, errors.New("set SNS_TOPIC_PREFIX to arn:aws:sns:REGION:ACCOUNT: " +
				"(with the final colon)")
		}
		loaded, err := loadConfig(parts[3], emulator)
		return Account{
			SQS: sqs.NewFromConfig(loaded,
				func(o *sqs.Options) { o.HTTPClient = renewAfterTimeout(o.HTTPClient) }),
			SNS: sns.NewFromConfig(loaded,
				func(o *sns.Options) { o.HTTPClient = renewAfterTimeout(o.HTTPClient) }),
			Destination: func(topic string) string { return prefix + Name(topic) },
		}, err
	})
	return t
}

func loadConfig(region, emulator string) (aws.Config, error) {
	if emulator != "" {
		dummy := credentials.NewStaticCredentialsProvider("dummy", "dummy", "")
		return aws.Config{Region: region, BaseEndpoint: &emulator, Credentials: dummy}, nil
	}
	return loadReloading(region)
}
