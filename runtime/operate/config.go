package operate

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// Config connects the commands to a service.
//
// With Service.Stores, the commands cover all stores or those named by --store, and each
// stores.Opened has its own Migrate and Repairs.
type Config struct {
	// Service is the service that the commands run, check and operate. The commands that only read
	// or change stored rows need no more than its Store.
	Service service.Config
	// Migrate applies the service's migrations, for the migrate command.
	Migrate func(context.Context) error
	// Repairs rebuild missing events for reconcile --repair. Use the store's Repair methods.
	Repairs []reconcile.Repair
	// Console configures the ui command.
	Console console.Config
}

// isBound reports whether the service has the generated Handlers.
func (c Config) isBound() bool { return c.Service.Handlers.Service != "" }

func (c Config) validate() error {
	s := c.Service
	switch {
	case s.Stores != nil && !c.isBound():
		return errors.New("operate: Config.Service has Stores but no Handlers; " +
			"use the generated Handlers.Bind")
	case s.Stores != nil &&
		(s.Store != nil || c.Migrate != nil || s.CheckMigrations != nil || len(c.Repairs) > 0):
		return errors.New("operate: with Config.Service.Stores, each stores.Opened has its " +
			"own Store, Migrate, CheckMigrations and Repairs; remove them from Config")
	case s.Transport != nil && !c.isBound():
		return errors.New("operate: Config.Service has a Transport but no Handlers; " +
			"use the generated Handlers.Bind")
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.Console.Service = cmp.Or(c.Console.Service, c.Service.Handlers.Service)
	c.Console.Logger = cmp.Or(c.Console.Logger, c.Service.Logger)
	return c
}

// serviceConfig returns the service, with the variables that the options read.
func (c *call) serviceConfig() service.Config {
	s := c.Service
	s.Variables = slices.Concat(s.Variables, optionVariables())
	return s
}

// consumerNames returns the names of the consumers that the program knows.
func (c Config) consumerNames() (names []string) {
	for _, consumer := range c.Service.Handlers.Consumers {
		names = append(names, consumer.Name)
	}
	return names
}
