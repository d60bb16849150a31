package outboxsqs

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// loadReloading loads the SDK's default configuration. The SDK renews the credentials of a role,
// but reads its shared files and certificate bundle only once, so this loads them again after a
// change.
func loadReloading(region string) (aws.Config, error) {
	variables, err := awsconfig.NewEnvConfig()
	if err != nil {
		return aws.Config{}, err
	}
	files := broker.RotatingFiles{
		cmp.Or(variables.SharedCredentialsFile, awsconfig.DefaultSharedCredentialsFilename()): "",
		cmp.Or(variables.SharedConfigFile, awsconfig.DefaultSharedConfigFilename()):           "",
		variables.CustomCABundle: "",
	}
	files.Refresh()
	load := func() (aws.Config, error) {
		loaded, err := awsconfig.LoadDefaultConfig(context.Background(),
			awsconfig.WithRegion(region))
		if variables.CustomCABundle != "" { // each bundle has a client of its own
			loaded.HTTPClient = renewAfterTimeout(loaded.HTTPClient)
		}
		return loaded, err
	}
	config, err := load()
	if err != nil {
		return config, err
	}
	hadKeys := hasSharedKeys(config)
	current := reloadingConfig(broker.FollowFiles(files, config, func() (aws.Config, error) {
		loaded, err := load()
		// Without keys the SDK would change to the machine's role. Its errors may quote a file.
		if err != nil || hadKeys && !hasSharedKeys(loaded) {
			return loaded, errors.New("the AWS credentials, configuration or bundle is incomplete")
		}
		return loaded, nil
	}))
	config.Credentials = current
	if variables.CustomCABundle != "" {
		config.HTTPClient = current
	}
	return config, nil
}

func hasSharedKeys(config aws.Config) bool {
	return slices.ContainsFunc(config.ConfigSources, func(source any) bool {
		shared, ok := source.(awsconfig.SharedConfig)
		return ok && shared.Credentials.HasKeys()
	})
}

// reloadingConfig implements aws.CredentialsProvider and aws.HTTPClient.
type reloadingConfig func() aws.Config

func (c reloadingConfig) Retrieve(ctx context.Context) (aws.Credentials, error) {
	return c().Credentials.Retrieve(ctx)
}

func (c reloadingConfig) Do(r *http.Request) (*http.Response, error) { return c().HTTPClient.Do(r) }
