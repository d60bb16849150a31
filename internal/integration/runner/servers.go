package main

import (
	"context"
	"errors"
	"log"
	"os"
	"strings"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
)

// startServers starts the databases that all test binaries share, and names them in the
// environment. Tests that stop or configure a server still start their own.
func startServers(ctx context.Context) (stop func(), err error) {
	postgres, postgresSetting, err := postgresenv.StartShared(ctx)
	if err != nil {
		return nil, err
	}
	mysql, mysqlSetting, err := mysqlenv.StartShared(ctx)
	if err != nil {
		return nil, errors.Join(err, postgres.Stop())
	}
	log.Printf("the tests share %s, and %s", postgres.Source, mysql.Source)

	stop = func() {
		if err := errors.Join(postgres.Stop(), mysql.Stop()); err != nil {
			log.Print(err)
		}
	}
	for _, setting := range []string{postgresSetting, mysqlSetting} {
		name, value, _ := strings.Cut(setting, "=")
		if err := os.Setenv(name, value); err != nil {
			stop()
			return nil, err
		}
	}
	return stop, nil
}
