// Package outboxredis publishes outbox events to Redis Streams and passes their entries to an
// inbox. It needs Redis 7.0 or later, or Valkey, as a single server, with Sentinel or as a Cluster.
//
// These notes supplement docs/transports/redis.md.
//
// # Stored data
//
// A topic is the stream of the same name. An entry has the event's headers and its CloudEvents
// attributes (ce-id and so on) as fields, and then the body as the field payload. If a header is
// also named payload, the last such field is the body.
//
// An event with the header _watermill_message_uuid is written in the format of
// watermill-redisstream instead: that field, a MessagePack map of the other headers as the field
// metadata, and the field payload. Subscribers read both formats on every topic.
//
// A consumer has a group on each of its streams, which all replicas read as the member "outboxgen".
// These keys lie beside a stream:
//
//	{STREAM}:GROUP        the lease of the replica that works
//	{STREAM}:GROUP:loss   the latest loss that the consumer has found, for a day
//	{STREAM}:GROUP:known  shows that the group has existed, so that its absence is a loss
//	{STREAM}::identity    a random text, which tells a new server from one that has lost entries
//	{STREAM}::retention   the retention with which a relay trims the stream
//	{STREAM}::replicas    the number of replicas that the server is known to have
//	{STREAM}::shortage    while some of them are away, how few are online and since when
//
// # Order
//
// A consumer group spreads a key's entries over its members, so only the holder of the lease reads.
// It remembers the last entry that it has received. Each read first claims the group's pending
// entries after that one, and takes new entries only if there are none. A replica therefore sees
// every unacknowledged entry in order, even if a reply is lost, a predecessor has died, or a
// Watermill service has left entries pending under other members' names.
//
// The lease only keeps replicas from repeating each other's work. A replica therefore continues if
// its lease has expired or been evicted, unless another replica has taken it.
//
// # Counting entries
//
// Redis counts the entries that a group has read, but that count is wrong after another program has
// removed entries, and Redis 7.0 does not pass it to replicas or to the append-only file. Each read
// therefore stores the count with XGROUP SETID. Comparing it with the number of entries that were
// ever added gives the lag, and reveals entries that were removed before the group read them.
//
// # Restarts
//
// If a script writes more than once, the append-only file has its writes in a transaction. Redis
// 7.0 and Valkey 9.1 replay a transaction with the rights of the default user, and drop it if that
// user has none. Streams and groups are therefore created with single writes. A read always writes
// more than once, because a position without its pending entries would lose those entries. Instead,
// the position is saved separately when nothing is pending, and such a restart continues from
// there. A consumer that has had pending entries for a whole retention period may then report a
// false loss.
//
// A server that loses its last writes loses the group's later moves with them, because one file has
// both. Only a running replica can then be ahead of the stream. Its next read finds that the group
// has moved back, and it starts again with the group's first pending entry.
//
// # Limits
//
//   - The verify command reads the settings of primaries, so give their replicas the same ones. If
//     the server refuses CONFIG GET, verify cannot see appendfsync or no-appendfsync-on-rewrite,
//     and an event above a lowered proto-max-bulk-len stays pending.
//   - A replica hands a stream on if it does not know an event's version, cannot reach its database
//     or finds that the server has lost acknowledgements. The stream then pauses until the running
//     handlers have finished, and for another second if no other replica takes over.
//   - A group that is taken over from another program may have a wrong count. Its lag is then too
//     high until it catches up, at which point it reports a loss once.
//   - A stream is unavailable while a Cluster moves it to another node.
//   - Of the options that go-redis allows in a URL, only addr, master_name, username, password, db
//     and skip_verify have an effect.
//   - go-redis writes Sentinel's announcements to standard error, unless the program redirects them
//     with redis.SetLogger.
package outboxredis
