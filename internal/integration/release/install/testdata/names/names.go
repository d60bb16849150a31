// Package names uses each Go name that the manual, the scaffolds and the examples of release 0.9
// show, on a line of its own. Do not edit it to remove a name, but list that name in removed.txt.
package names

import (
	"github.com/outboxgen/outboxgen/runtime/adapter/innodb"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/erase"
	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	connect "github.com/outboxgen/outboxgen/runtime/idempotency/connect"
	connectv2 "github.com/outboxgen/outboxgen/runtime/idempotency/connectv2"
	echo "github.com/outboxgen/outboxgen/runtime/idempotency/echo"
	echov5 "github.com/outboxgen/outboxgen/runtime/idempotency/echov5"
	gin "github.com/outboxgen/outboxgen/runtime/idempotency/gin"
	grpc "github.com/outboxgen/outboxgen/runtime/idempotency/grpc"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/login/mysqllogin"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	otel "github.com/outboxgen/outboxgen/runtime/observe/otel"
	otlp "github.com/outboxgen/outboxgen/runtime/observe/otel/otlp"
	prometheus "github.com/outboxgen/outboxgen/runtime/observe/prometheus"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/mysqltest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/postgrestest"
	"github.com/outboxgen/outboxgen/runtime/payload"
	kafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	local "github.com/outboxgen/outboxgen/runtime/publish/local"
	nats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	pubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	rabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	redis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	sqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	webhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
	registry "github.com/outboxgen/outboxgen/runtime/registry"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/service/servicetest"
	"github.com/outboxgen/outboxgen/runtime/stores"
	postgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/tracing"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func _() { _ = innodb.Watch }

func _(v binding.Consumer)  { _ = v.FormerTopics }
func _(v binding.Consumer)  { _ = v.Group }
func _(v binding.Consumer)  { _ = v.Inbox }
func _(v binding.Endpoints) { _ = v.Handler }
func _(v binding.Endpoints) { _ = v.LacksScope }
func _(v binding.Endpoints) { _ = v.Middleware }
func _(v binding.Queue)     { _ = v.Jobs }
func _(binding.Set)         {}
func _(v binding.Set)       { _ = v.AddConsumer }
func _(v binding.Set)       { _ = v.AddQueue }
func _(v binding.Set)       { _ = v.Consumer }
func _(v binding.Set)       { _ = v.Consumers }
func _(v binding.Set)       { _ = v.Elsewhere }
func _(v binding.Set)       { _ = v.Endpoints }
func _(v binding.Set)       { _ = v.Imported }
func _(v binding.Set)       { _ = v.Queue }
func _(v binding.Set)       { _ = v.Queues }
func _(v binding.Set)       { _ = v.Service }
func _(v binding.Set)       { _ = v.Types }

func _(cloudevents.Binding) {}
func _()                    { _ = cloudevents.Data }
func _()                    { _ = cloudevents.MessageID }

func _(console.Access)    {}
func _(v console.Access)  { _ = v.Actor }
func _(v console.Access)  { _ = v.Reveal }
func _(v console.Access)  { _ = v.Write }
func _(console.Config)    {}
func _(v console.Config)  { _ = v.Authorise }
func _(v console.Config)  { _ = v.Origins }
func _(v console.Config)  { _ = v.Service }
func _(v console.Handler) { _ = v.Close }
func _()                  { _ = console.New }
func _()                  { _ = console.NewForStores }

func _()                { _ = erase.InTx }
func _(erase.Options)   {}
func _(v erase.Options) { _ = v.Discard }
func _(v erase.Options) { _ = v.Service }
func _(v erase.Options) { _ = v.Subject }
func _(erase.Report)    {}
func _(v erase.Report)  { _ = v.Complete }
func _(v erase.Report)  { _ = v.Final }
func _()                { _ = erase.Run }

func _(v health.Monitor) { _ = v.Grace }

func _(idempotency.CallOption)          {}
func _(v idempotency.Client)            { _ = v.HTTP }
func _(v idempotency.Client)            { _ = v.Header }
func _(idempotency.Content)             {}
func _()                                { _ = idempotency.ErrTxEnded }
func _(v idempotency.InterceptorConfig) { _ = v.Methods }
func _()                                { _ = idempotency.JSON }
func _()                                { _ = idempotency.KeyHeader }
func _()                                { _ = idempotency.PassFailures }
func _(idempotency.Request)             {}
func _(v idempotency.Request)           { _ = v.Content }
func _(v idempotency.Request)           { _ = v.Key }
func _(v idempotency.Request)           { _ = v.Scope }
func _()                                { _ = idempotency.ResponseHeader }
func _(v idempotency.Result)            { _ = v.Body }
func _(v idempotency.Result)            { _ = v.Replayed }
func _()                                { _ = idempotency.RetryInTrailers }
func _()                                { _ = idempotency.ScopeFrom }
func _()                                { _ = idempotency.WithKey }
func _()                                { _ = idempotency.WithLogger }
func _()                                { _ = idempotency.WithObserver }

func _(v connect.ClientConfig) { _ = v.Methods }
func _()                       { _ = connect.ClientInterceptor }
func _()                       { _ = connect.ServerInterceptor }

func _(v connectv2.ClientConfig) { _ = v.Methods }
func _()                         { _ = connectv2.ClientInterceptor }
func _()                         { _ = connectv2.ServerInterceptor }

func _() { _ = echo.Middleware }

func _() { _ = echov5.Middleware }

func _() { _ = gin.Middleware }

func _(grpc.ClientConfig)   {}
func _(v grpc.ClientConfig) { _ = v.Methods }
func _(grpc.Methods)        {}
func _()                    { _ = grpc.UnaryClientInterceptor }
func _()                    { _ = grpc.UnaryServerInterceptor }

func _() { _ = idempotencytest.LoseResponses }
func _() { _ = idempotencytest.NewRequest }
func _() { _ = idempotencytest.RequireReplayed }

func _[E any](inbox.Delivered[E])   {}
func _[E any](v inbox.Delivered[E]) { _ = v.Context }
func _[E any](v inbox.Delivered[E]) { _ = v.Event }
func _[E any](v inbox.Delivered[E]) { _ = v.Message }
func _()                            { _ = inbox.ErrBlocked }
func _()                            { _ = inbox.ErrTxEnded }
func _(inbox.Format)                {}
func _[Tx any](inbox.Inbox[Tx])     {}
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.Config }
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.Consumer }
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.Handle }
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.HandleUnreadable }
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.Handles }
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.KeepSettings }
func _[Tx any](v inbox.Inbox[Tx])   { _ = v.Use }
func _()                            { _ = inbox.Maintain }
func _()                            { _ = inbox.OutcomeDuplicate }
func _()                            { _ = inbox.OutcomeParked }
func _(inbox.Policy)                {}
func _()                            { _ = inbox.Snooze }
func _()                            { _ = inbox.Timeout }

func _(v inbox.Config)  { _ = v.ExtraTopics }
func _(v inbox.Handler) { _ = v.Handle }

func _(v inboxstore.Config)  { _ = v.ExtraTopics }
func _(v inboxstore.Handler) { _ = v.Handle }

func _()               { _ = jobs.After }
func _(v jobs.Args)    { _ = v.OutboxJob }
func _()               { _ = jobs.At }
func _()               { _ = jobs.ByID }
func _()               { _ = jobs.ByUnique }
func _(jobs.Call)      {}
func _(v jobs.Call)    { _ = v.Dead }
func _(v jobs.Call)    { _ = v.Tx }
func _()               { _ = jobs.CancelTx }
func _(jobs.Config)    {}
func _(v jobs.Config)  { _ = v.DirectConnection }
func _(v jobs.Config)  { _ = v.DrainTimeout }
func _(v jobs.Config)  { _ = v.Lease }
func _(v jobs.Config)  { _ = v.MaxRetryDelay }
func _(v jobs.Config)  { _ = v.MinRetryDelay }
func _(v jobs.Config)  { _ = v.PollInterval }
func _(v jobs.Config)  { _ = v.Timeout }
func _(jobs.Death)     {}
func _(v jobs.Death)   { _ = v.Cause }
func _(v jobs.Death)   { _ = v.Outcome }
func _()               { _ = jobs.Enqueue }
func _[A jobs.Args]()  { _ = jobs.EnqueueMany[A] }
func _(jobs.Failure)   {}
func _()               { _ = jobs.Find }
func _()               { _ = jobs.ForRequest }
func _(v jobs.Info)    { _ = v.Cursor }
func _(v jobs.Info)    { _ = v.Header }
func _(v jobs.Info)    { _ = v.ID }
func _(v jobs.Info)    { _ = v.Tick }
func _()               { _ = jobs.KeepTwinTime }
func _(v jobs.Matched) { _ = v.Waiting }
func _()               { _ = jobs.NewRunner }
func _()               { _ = jobs.NotStarted }
func _()               { _ = jobs.OperatorOf }
func _(jobs.Option)    {}
func _(jobs.Queue)     {}
func _(v jobs.Queue)   { _ = v.Use }
func _(jobs.Ref)       {}
func _(v jobs.Ref)     { _ = v.Duplicate }
func _(v jobs.Ref)     { _ = v.ID }
func _()               { _ = jobs.Refused }
func _()               { _ = jobs.ReplaceTx }
func _()               { _ = jobs.RescheduleTx }
func _()               { _ = jobs.RunSchedule }
func _(v jobs.Runner)  { _ = v.Run }
func _(v jobs.Runner)  { _ = v.RunOnce }
func _()               { _ = jobs.Snooze }
func _(v jobs.Spec)    { _ = v.Key }
func _(v jobs.Stats)   { _ = v.Cancelled }
func _(v jobs.Stats)   { _ = v.Dead }
func _(jobs.Status)    {}
func _(v jobs.Status)  { _ = v.At }
func _(v jobs.Status)  { _ = v.Cancelled }
func _(v jobs.Status)  { _ = v.Cause }
func _(v jobs.Status)  { _ = v.Cursor }
func _(v jobs.Status)  { _ = v.Error }
func _(v jobs.Status)  { _ = v.Failure }
func _(v jobs.Status)  { _ = v.Headers }
func _(v jobs.Status)  { _ = v.ID }
func _(v jobs.Status)  { _ = v.Key }
func _(v jobs.Status)  { _ = v.Queue }
func _(v jobs.Status)  { _ = v.Result }
func _(v jobs.Status)  { _ = v.State }
func _()               { _ = jobs.Unknown }
func _()               { _ = jobs.Wait }
func _()               { _ = jobs.WithHeader }
func _()               { _ = jobs.WithID }

func _()               { _ = jobstest.Drain }
func _[A jobs.Args]()  { _ = jobstest.Dying[A] }
func _(v jobstest.Job) { _ = v.Due }
func _(v jobstest.Job) { _ = v.Headers }
func _(v jobstest.Job) { _ = v.ID }
func _()               { _ = jobstest.MakeDue }
func _()               { _ = jobstest.RequireEnqueued }

func _(mysqllogin.Config)   {}
func _(v mysqllogin.Config) { _ = v.Check }
func _(v mysqllogin.Config) { _ = v.Connector }
func _(v mysqllogin.Config) { _ = v.DB }
func _(v mysqllogin.Config) { _ = v.InterpolatingDB }
func _(v mysqllogin.Config) { _ = v.Token }
func _(v mysqllogin.Config) { _ = v.Variable }
func _(v mysqllogin.Config) { _ = v.WatchedDB }

func _(pglogin.Config)   {}
func _(v pglogin.Config) { _ = v.Check }
func _(v pglogin.Config) { _ = v.Configure }
func _(v pglogin.Config) { _ = v.DB }
func _(v pglogin.Config) { _ = v.Pool }
func _(v pglogin.Config) { _ = v.PoolOfSize }
func _(v pglogin.Config) { _ = v.Token }
func _(v pglogin.Config) { _ = v.Variable }

func _()                      { _ = metrics.All }
func _()                      { _ = metrics.Counter }
func _()                      { _ = metrics.Gauge }
func _()                      { _ = metrics.Histogram }
func _(metrics.Measurement)   {}
func _(v metrics.Measurement) { _ = v.LabelValues }
func _(v metrics.Measurement) { _ = v.Value }
func _(v metrics.Metric)      { _ = v.Help }
func _(v metrics.Metric)      { _ = v.Kind }
func _(v metrics.Metric)      { _ = v.Labels }
func _(v metrics.Metric)      { _ = v.Name }
func _(v metrics.Metric)      { _ = v.With }
func _(metrics.Observer)      {}
func _(v metrics.Observer)    { _ = v.Observe }
func _()                      { _ = metrics.Pending }

func _()                { _ = otel.NewObserver }
func _(v otel.Observer) { _ = v.Observe }
func _()                { _ = otel.Trace }

func _(otlp.Config)   {}
func _(v otlp.Config) { _ = v.Broker }
func _(v otlp.Config) { _ = v.Service }
func _(v otlp.Config) { _ = v.Start }

func _()                      { _ = prometheus.New }
func _(v prometheus.Observer) { _ = v.Observe }

func _(operate.Config)   {}
func _(v operate.Config) { _ = v.Console }
func _(v operate.Config) { _ = v.Migrate }
func _(v operate.Config) { _ = v.Repairs }
func _(v operate.Config) { _ = v.Service }
func _()                 { _ = operate.ExitFailed }
func _()                 { _ = operate.Main }

func _()                           { _ = outbox.After }
func _()                           { _ = outbox.At }
func _(outbox.BatchPublisher)      {}
func _(outbox.Config)              {}
func _(v outbox.Config)            { _ = v.Concurrency }
func _(v outbox.Config)            { _ = v.DirectConnection }
func _(v outbox.Config)            { _ = v.DrainTimeout }
func _(v outbox.Config)            { _ = v.Lease }
func _(v outbox.Config)            { _ = v.Logger }
func _(v outbox.Config)            { _ = v.MaxAttempts }
func _(v outbox.Config)            { _ = v.MaxInFlight }
func _(v outbox.Config)            { _ = v.MaxInFlightBytes }
func _(v outbox.Config)            { _ = v.MaxRetryDelay }
func _(v outbox.Config)            { _ = v.MinReadInterval }
func _(v outbox.Config)            { _ = v.MinRetryDelay }
func _(v outbox.Config)            { _ = v.Observer }
func _(v outbox.Config)            { _ = v.PauseMaintenance }
func _(v outbox.Config)            { _ = v.PollInterval }
func _(v outbox.Config)            { _ = v.PublishTimeout }
func _(v outbox.Config)            { _ = v.Types }
func _(v outbox.Config)            { _ = v.WaitForSchema }
func _()                           { _ = outbox.ContextWithHeader }
func _()                           { _ = outbox.ContextWithObserver }
func _()                           { _ = outbox.ContextWithTraceparent }
func _()                           { _ = outbox.Doubtful }
func _(outbox.DurabilityChecker)   {}
func _(v outbox.DurabilityChecker) { _ = v.CheckDurability }
func _(outbox.EnqueueOption)       {}
func _()                           { _ = outbox.ErrPermanent }
func _(outbox.Event)               {}
func _(v outbox.Event)             { _ = v.EventKey }
func _(v outbox.Event)             { _ = v.EventType }
func _(outbox.EventError)          {}
func _(v outbox.EventError)        { _ = v.Error }
func _(v outbox.EventError)        { _ = v.Type }
func _(v outbox.EventType)         { _ = v.MaxBytes }
func _(v outbox.EventType)         { _ = v.Name }
func _(v outbox.EventType)         { _ = v.Retry }
func _(v outbox.EventType)         { _ = v.Scope }
func _(v outbox.EventType)         { _ = v.String }
func _(v outbox.EventType)         { _ = v.Topic }
func _(v outbox.EventType)         { _ = v.Version }
func _()                           { _ = outbox.ForwardWakeups }
func _()                           { _ = outbox.HeaderFromContext }
func _()                           { _ = outbox.HoldingKey }
func _(outbox.ID)                  {}
func _(outbox.Message)             {}
func _()                           { _ = outbox.NewRelay }
func _()                           { _ = outbox.NewRouter }
func _(v outbox.PayloadType)       { _ = v.Check }
func _()                           { _ = outbox.Permanent }
func _(outbox.Publisher)           {}
func _(outbox.Relay)               {}
func _(v outbox.Relay)             { _ = v.Run }
func _(v outbox.Relay)             { _ = v.RunOnce }
func _(outbox.Retry)               {}
func _(v outbox.Retry)             { _ = v.MaxAttempts }
func _(outbox.SizeLimiter)         {}
func _(outbox.Stats)               {}
func _(v outbox.Stats)             { _ = v.Dead }
func _(v outbox.Stats)             { _ = v.Open }
func _(v outbox.Stats)             { _ = v.Published }
func _(v outbox.Stats)             { _ = v.Topics }
func _(v outbox.TopicStats)        { _ = v.Open }
func _()                           { _ = outbox.Traceparent }
func _()                           { _ = outbox.WithHeader }
func _()                           { _ = outbox.WithID }

func _(v storage.DeadLetter)              { _ = v.Attempts }
func _(v storage.DeadLetter)              { _ = v.Error }
func _(storage.ID)                        {}
func _(storage.ListDeadLettersParams)     {}
func _(v storage.ListDeadLettersParams)   { _ = v.Limit }
func _(v storage.ListDeadLettersResult)   { _ = v.DeadLetters }
func _(v storage.Message)                 { _ = v.Headers }
func _(v storage.Message)                 { _ = v.ID }
func _(v storage.Message)                 { _ = v.Key }
func _(v storage.Message)                 { _ = v.Source }
func _(v storage.Message)                 { _ = v.Topic }
func _(v storage.Message)                 { _ = v.Type }
func _(v storage.Message)                 { _ = v.TypeName }
func _(storage.ReplayDeadLettersParams)   {}
func _(v storage.ReplayDeadLettersParams) { _ = v.IDs }

func _[Tx any](outboxtest.Consumer[Tx])   {}
func _[Tx any](v outboxtest.Consumer[Tx]) { _ = v.Effects }
func _[Tx any](v outboxtest.Consumer[Tx]) { _ = v.Inbox }
func _[Tx any](v outboxtest.Consumer[Tx]) { _ = v.Message }
func _[Tx any](v outboxtest.Consumer[Tx]) { _ = v.Set }
func _[Tx any](v outboxtest.Consumer[Tx]) { _ = v.Store }
func _()                                  { _ = outboxtest.ContextOf }
func _()                                  { _ = outboxtest.Deliver }
func _[E outbox.Event, Tx any]()          { _ = outboxtest.Enqueued[E, Tx] }
func _(outboxtest.Event)                  {}
func _(v outboxtest.Event)                { _ = v.N }
func _()                                  { _ = outboxtest.FailOnSeparateEnqueues }
func _()                                  { _ = outboxtest.FailOnTransactionWarnings }
func _(outboxtest.Fault)                  {}
func _(outboxtest.FaultyPublisher)        {}
func _(v outboxtest.FaultyPublisher)      { _ = v.Decide }
func _()                                  { _ = outboxtest.Ignoring }
func _[Tx any]()                          { _ = outboxtest.InTx[Tx] }
func _(outboxtest.MemStore)               {}
func _(v outboxtest.MemStore)             { _ = v.Begin }
func _(v outboxtest.MemStore)             { _ = v.Join }
func _(v outboxtest.MemTx)                { _ = v.Commit }
func _(v outboxtest.MemTx)                { _ = v.Enqueue }
func _()                                  { _ = outboxtest.Message }
func _()                                  { _ = outboxtest.NewMemStore }
func _(v outboxtest.Recording)            { _ = v.Context }
func _(v outboxtest.Recording)            { _ = v.Jobs }
func _(v outboxtest.Recording)            { _ = v.RequireEnqueued }
func _(outboxtest.RecordingPublisher)     {}
func _(v outboxtest.RecordingPublisher)   { _ = v.Messages }
func _(v outboxtest.RecordingPublisher)   { _ = v.Wait }
func _()                                  { _ = outboxtest.RefuseForGood }
func _[Tx any]()                          { _ = outboxtest.RequireEnqueued[Tx] }
func _[Tx any]()                          { _ = outboxtest.RequireNotEnqueued[Tx] }
func _()                                  { _ = outboxtest.RequirePublished }
func _[Tx any](outboxtest.Store[Tx])      {}
func _[Tx any]()                          { _ = outboxtest.TestConsumer[Tx] }
func _[Tx any]()                          { _ = outboxtest.TestSet[Tx] }
func _[Tx any]()                          { _ = outboxtest.WithoutDatabase[Tx] }

func _() { _ = conformance.TestPublisher }
func _() { _ = conformance.TestSubscriber }
func _() { _ = conformance.TestTransport }

func _() { _ = mysqltest.DSN }
func _() { _ = mysqltest.Open }

func _() { _ = postgrestest.Open }
func _() { _ = postgrestest.OpenDB }
func _() { _ = postgrestest.URL }

func _(payload.Date)                 {}
func _(v payload.Date)               { _ = v.MarshalText }
func _(v payload.Date)               { _ = v.String }
func _(v payload.Date)               { _ = v.Time }
func _(v payload.Date)               { _ = v.UnmarshalText }
func _(v payload.Date)               { _ = v.Valid }
func _(payload.Decimal)              {}
func _(v payload.Decimal)            { _ = v.Valid }
func _()                             { _ = payload.Marshal }
func _(payload.Never)                {}
func _[T any](payload.Nullable[T])   {}
func _[T any](v payload.Nullable[T]) { _ = v.Value }
func _()                             { _ = payload.Unmarshal }

func _()                        { _ = kafka.NewSweeper }
func _()                        { _ = kafka.NewTransport }
func _(v kafka.PublisherConfig) { _ = v.AcceptLoss }
func _(v kafka.PublisherConfig) { _ = v.Codec }
func _(v kafka.PublisherConfig) { _ = v.Compression }
func _(v kafka.PublisherConfig) { _ = v.MaxRequestBytes }
func _(kafka.Transport)         {}
func _(v kafka.Transport)       { _ = v.Check }
func _(v kafka.Transport)       { _ = v.Publisher }
func _(kafka.TransportConfig)   {}
func _(v kafka.TransportConfig) { _ = v.AcceptLoss }
func _(v kafka.TransportConfig) { _ = v.AllowSmallTopics }
func _(v kafka.TransportConfig) { _ = v.Partitions }
func _(v kafka.TransportConfig) { _ = v.Poll }
func _(v kafka.TransportConfig) { _ = v.Publisher }
func _(v kafka.TransportConfig) { _ = v.Replicas }
func _()                        { _ = kafka.TransportFromEnv }

func _()                        { _ = local.NewPublisher }
func _()                        { _ = local.NewTransport }
func _(local.PublisherConfig)   {}
func _(v local.PublisherConfig) { _ = v.Independent }
func _(local.Transport)         {}
func _(v local.Transport)       { _ = v.Check }
func _(v local.Transport)       { _ = v.Close }
func _(v local.Transport)       { _ = v.Publisher }
func _(local.TransportConfig)   {}
func _(v local.TransportConfig) { _ = v.Publisher }

func _()                         { _ = nats.NewOrderedSubscriber }
func _()                         { _ = nats.NewTransport }
func _(v nats.OrderedSubscriber) { _ = v.Run }
func _(v nats.PublisherConfig)   { _ = v.Codec }
func _(nats.Transport)           {}
func _(v nats.Transport)         { _ = v.Check }
func _(v nats.Transport)         { _ = v.Publisher }
func _(nats.TransportConfig)     {}
func _(v nats.TransportConfig)   { _ = v.AcceptLoss }
func _(v nats.TransportConfig)   { _ = v.MaxAge }
func _(v nats.TransportConfig)   { _ = v.MaxStreamBytes }
func _(v nats.TransportConfig)   { _ = v.Partitions }
func _(v nats.TransportConfig)   { _ = v.Publisher }
func _(v nats.TransportConfig)   { _ = v.Replicas }
func _()                         { _ = nats.TransportFromEnv }

func _()                         { _ = pubsub.NewTransport }
func _(pubsub.Transport)         {}
func _(v pubsub.Transport)       { _ = v.Check }
func _(pubsub.TransportConfig)   {}
func _(v pubsub.TransportConfig) { _ = v.AcceptLoss }
func _(v pubsub.TransportConfig) { _ = v.Subscriptions }
func _(v pubsub.TransportConfig) { _ = v.Topics }
func _()                         { _ = pubsub.TransportFromEnv }

func _()                           { _ = rabbitmq.NewTransport }
func _(rabbitmq.PublisherConfig)   {}
func _(v rabbitmq.PublisherConfig) { _ = v.Codec }
func _(v rabbitmq.PublisherConfig) { _ = v.MaxMessageBytes }
func _(rabbitmq.Transport)         {}
func _(v rabbitmq.Transport)       { _ = v.Check }
func _(rabbitmq.TransportConfig)   {}
func _(v rabbitmq.TransportConfig) { _ = v.AcceptLoss }
func _()                           { _ = rabbitmq.TransportFromEnv }

func _()                        { _ = redis.NewTransport }
func _(redis.Transport)         {}
func _(v redis.Transport)       { _ = v.Check }
func _(redis.TransportConfig)   {}
func _(v redis.TransportConfig) { _ = v.AcceptLoss }
func _(v redis.TransportConfig) { _ = v.Replicas }
func _()                        { _ = redis.TransportFromEnv }

func _(sqs.Account)           {}
func _(v sqs.Account)         { _ = v.Destination }
func _(v sqs.Account)         { _ = v.SNS }
func _()                      { _ = sqs.Name }
func _()                      { _ = sqs.NewTransport }
func _(sqs.Transport)         {}
func _(v sqs.Transport)       { _ = v.Check }
func _(sqs.TransportConfig)   {}
func _(v sqs.TransportConfig) { _ = v.AcceptLoss }
func _()                      { _ = sqs.TransportFromEnv }

func _(webhook.Endpoint)          {}
func _(v webhook.Endpoint)        { _ = v.Secrets }
func _(v webhook.Endpoint)        { _ = v.URL }
func _()                          { _ = webhook.GitHub }
func _()                          { _ = webhook.NewPublisher }
func _()                          { _ = webhook.NewReceiver }
func _()                          { _ = webhook.NewTransport }
func _(webhook.PublisherConfig)   {}
func _(v webhook.PublisherConfig) { _ = v.Endpoints }
func _(v webhook.PublisherConfig) { _ = v.Transport }
func _(v webhook.PublisherConfig) { _ = v.TrustStatuses }
func _(v webhook.Receiver)        { _ = v.Run }
func _(webhook.ReceiverConfig)    {}
func _(v webhook.ReceiverConfig)  { _ = v.Secrets }
func _(v webhook.ReceiverConfig)  { _ = v.Senders }
func _()                          { _ = webhook.Stripe }
func _(webhook.Transport)         {}
func _(v webhook.Transport)       { _ = v.Check }
func _(webhook.TransportConfig)   {}
func _(v webhook.TransportConfig) { _ = v.Listen }
func _(v webhook.TransportConfig) { _ = v.MaxBytes }
func _(v webhook.TransportConfig) { _ = v.Name }
func _(v webhook.TransportConfig) { _ = v.Secrets }
func _(v webhook.TransportConfig) { _ = v.Senders }
func _(v webhook.TransportConfig) { _ = v.URL }
func _()                          { _ = webhook.TransportFromEnv }
func _(webhook.Verifier)          {}

func _(reconcile.Config)   {}
func _(v reconcile.Config) { _ = v.Observer }
func _()                   { _ = reconcile.Monitor }
func _(reconcile.Repair)   {}
func _(v reconcile.Repair) { _ = v.Run }
func _()                   { _ = reconcile.SetHeader }

func _(registry.Codec)   {}
func _(v registry.Codec) { _ = v.Check }
func _()                 { _ = registry.FromEnv }

func _(service.APIConfig)   {}
func _(v service.APIConfig) { _ = v.DrainTimeout }
func _(v service.APIConfig) { _ = v.Listen }
func _(service.Config)      {}
func _(v service.Config)    { _ = v.API }
func _(v service.Config)    { _ = v.CheckLogin }
func _(v service.Config)    { _ = v.CheckMigrations }
func _(v service.Config)    { _ = v.Codec }
func _(v service.Config)    { _ = v.Consumers }
func _(v service.Config)    { _ = v.Handlers }
func _(v service.Config)    { _ = v.Health }
func _(v service.Config)    { _ = v.Jobs }
func _(v service.Config)    { _ = v.KeepSlowSets }
func _(v service.Config)    { _ = v.Listen }
func _(v service.Config)    { _ = v.Logger }
func _(v service.Config)    { _ = v.Metrics }
func _(v service.Config)    { _ = v.Queues }
func _(v service.Config)    { _ = v.Relay }
func _(v service.Config)    { _ = v.RelayStore }
func _(v service.Config)    { _ = v.Roles }
func _(v service.Config)    { _ = v.Store }
func _(v service.Config)    { _ = v.Stores }
func _(v service.Config)    { _ = v.Subscriber }
func _(v service.Config)    { _ = v.Telemetry }
func _(v service.Config)    { _ = v.Topology }
func _(v service.Config)    { _ = v.Transport }
func _(v service.Config)    { _ = v.Workers }
func _()                    { _ = service.GooseCheck }
func _()                    { _ = service.GooseLockTimeout }
func _()                    { _ = service.New }
func _()                    { _ = service.Run }
func _()                    { _ = service.RunOnce }
func _()                    { _ = service.Secret }
func _(v service.Service)   { _ = v.Endpoints }
func _(v service.Service)   { _ = v.Probes }
func _(v service.Service)   { _ = v.Run }
func _(v service.Service)   { _ = v.UseStore }
func _(service.Store)       {}

func _(servicetest.Options)               {}
func _(v servicetest.Options)             { _ = v.Deliver }
func _(v servicetest.Options)             { _ = v.Seed }
func _(v servicetest.Options)             { _ = v.Skip }
func _(v servicetest.Options)             { _ = v.WithoutSchedules }
func _(v servicetest.Result)              { _ = v.Dead }
func _[S servicetest.Store[Tx], Tx any]() { _ = servicetest.Run[S, Tx] }

func _(stores.Config)     {}
func _(v stores.Config)   { _ = v.Connections }
func _(v stores.Config)   { _ = v.ForMessage }
func _(v stores.Config)   { _ = v.ForRequest }
func _(v stores.Config)   { _ = v.List }
func _(v stores.Config)   { _ = v.Open }
func _(v stores.Config)   { _ = v.PollInterval }
func _(v stores.Config)   { _ = v.Unnamed }
func _(v stores.Config)   { _ = v.Workers }
func _(stores.Database)   {}
func _(v stores.Database) { _ = v.OpenDB }
func _(v stores.Database) { _ = v.OpenDBWithToken }
func _(v stores.Database) { _ = v.OpenWatchedDB }
func _()                  { _ = stores.ErrUnavailable }
func _(v stores.Location) { _ = v.Name }
func _(v stores.Location) { _ = v.String }
func _(v stores.Location) { _ = v.URL }
func _(stores.Opened)     {}
func _(v stores.Opened)   { _ = v.CheckMigrations }
func _(v stores.Opened)   { _ = v.Close }
func _(v stores.Opened)   { _ = v.Handlers }
func _(v stores.Opened)   { _ = v.Migrate }
func _(v stores.Opened)   { _ = v.Store }

func _() { _ = postgres.DB }
func _() { _ = postgres.Pool }

func _(subscribe.AccountingSource) {}
func _(v subscribe.Config)         { _ = v.Adopt }
func _(v subscribe.Config)         { _ = v.Concurrency }
func _(v subscribe.Config)         { _ = v.DrainTimeout }
func _(v subscribe.Config)         { _ = v.HandleTimeout }
func _(v subscribe.Config)         { _ = v.MaxHeldBytes }
func _(v subscribe.Config)         { _ = v.MaxRetryDelay }
func _(v subscribe.Config)         { _ = v.MaxWaiting }
func _(v subscribe.Config)         { _ = v.MaxWaitingBytes }
func _(v subscribe.Config)         { _ = v.MinRetryDelay }
func _(subscribe.Delivery)         {}
func _(v subscribe.Delivery)       { _ = v.Message }
func _(subscribe.LimitedSource)    {}
func _(subscribe.Receipt)          {}
func _(subscribe.Source)           {}
func _(v subscribe.Subscriber)     { _ = v.RunHolding }
func _(v subscribe.Subscriber)     { _ = v.RunPart }

func _(v tracing.Context) { _ = v.Traceparent }
func _(v tracing.Span)    { _ = v.Context }
func _(tracing.Tracer)    {}
func _(v tracing.Tracer)  { _ = v.Start }

func _(transport.Base)         {}
func _(v transport.Base)       { _ = v.Close }
func _(v transport.Base)       { _ = v.Ensure }
func _(v transport.Base)       { _ = v.Publisher }
func _(v transport.Base)       { _ = v.Subscriber }
func _(v transport.Consumer)   { _ = v.FormerTopics }
func _(v transport.Consumer)   { _ = v.Handler }
func _(v transport.Consumer)   { _ = v.Name }
func _(transport.Env)          {}
func _(v transport.Env)        { _ = v.Errorf }
func _(v transport.Env)        { _ = v.String }
func _(v transport.Finding)    { _ = v.Message }
func _(v transport.Finding)    { _ = v.String }
func _()                       { _ = transport.NewRouter }
func _[T any]()                { _ = transport.Reloading[T] }
func _(v transport.Subscriber) { _ = v.Run }
func _(transport.Topology)     {}
func _(transport.Transport)    {}
func _(v transport.Transport)  { _ = v.Close }
func _(v transport.Transport)  { _ = v.Ensure }
func _(v transport.Transport)  { _ = v.Publisher }
func _(v transport.Transport)  { _ = v.Subscriber }
