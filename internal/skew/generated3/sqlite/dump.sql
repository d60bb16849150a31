PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE goose_db_version (
		id INTEGER PRIMARY KEY AUTOINCREMENT,
		version_id INTEGER NOT NULL,
		is_applied INTEGER NOT NULL,
		tstamp TIMESTAMP DEFAULT (datetime('now'))
	);
INSERT INTO goose_db_version VALUES(1,0,1,'2026-12-25 00:22:18');
INSERT INTO goose_db_version VALUES(2,1,1,'2026-12-25 00:22:18');
INSERT INTO goose_db_version VALUES(3,2,1,'2026-12-25 00:22:18');
INSERT INTO goose_db_version VALUES(4,3,1,'2026-12-25 00:22:18');
INSERT INTO goose_db_version VALUES(5,4,1,'2026-12-25 00:22:18');
INSERT INTO goose_db_version VALUES(6,5,1,'2026-12-25 00:22:18');
INSERT INTO goose_db_version VALUES(7,6,1,'2026-12-25 00:22:18');
CREATE TABLE IF NOT EXISTS "app_outbox" (
    -- AUTOINCREMENT: a number is never used again, even if the table was emptied meanwhile. The relay relies on it.
    seq          INTEGER PRIMARY KEY AUTOINCREMENT CHECK (seq > 0),
    shard        INTEGER NOT NULL CHECK (shard >= 0),
    id           BLOB    NOT NULL CHECK (length(id) = 16),
    type         TEXT    NOT NULL CHECK (type GLOB '[a-z]*' AND type NOT GLOB '*[^a-z0-9_.]*' AND length(type) <= 100),
    version      INTEGER NOT NULL CHECK (version > 0),
    topic        TEXT    NOT NULL CHECK (topic <> ''),
    key          TEXT    NOT NULL CHECK (length(CAST(key AS BLOB)) <= 1024), -- '' for none
    payload      BLOB    NOT NULL,
    content_type TEXT    NOT NULL,
    headers      TEXT    CHECK (headers IS NULL OR json_type(headers) = 'object'),
    causation_id BLOB,
    attempts     INTEGER NOT NULL DEFAULT 0 CHECK (attempts >= 0),
    interrupted  INTEGER NOT NULL DEFAULT 0, -- the last attempt was charged and has not ended: it may have ended its relay
    available_at INTEGER,                    -- when to try again; NULL: no attempt was charged
    last_error   TEXT,
    created_at   INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER))
                 CHECK (created_at BETWEEN -62135510400000000 AND 253402128000000000), -- the years 1 to 9999
    replays      INTEGER NOT NULL DEFAULT 0  -- how often an operator has replayed the event
, policy TEXT, died_at INTEGER) STRICT;
INSERT INTO app_outbox VALUES(2,12,X'b73def72fa265533a6b7f712e9052ef0','thing.happened',1,'things','pending',X'7b22656e74697479223a2270656e64696e67222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',0,0,NULL,NULL,1798158138376000,0,NULL,NULL);
INSERT INTO app_outbox VALUES(3,7,X'a9ca4241c285592eb2071b90094b0c39','thing.happened',1,'things','retrying',X'7b22656e74697479223a227265747279696e67222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',2,0,4951758138455000,'timeout',1798158138380000,0,NULL,NULL);
INSERT INTO app_outbox VALUES(4,1,X'f23bf16c4025534291a6bc72327925b9','thing.happened',1,'things','interrupted',X'7b22656e74697479223a22696e746572727570746564222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',1,1,1798158138455000,'',1798158138386000,0,NULL,NULL);
INSERT INTO app_outbox VALUES(7,14,X'a2902b7747b156518bb199c2c2cc4db0','strict.happened',1,'things','blocking',X'7b22656e74697479223a22626c6f636b696e67222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',3,0,9223372036854775807,'refused',1798158138399000,0,'strict',1798158138455000);
INSERT INTO app_outbox VALUES(8,8,X'ac58e7e1a17f57838794590e2eeef8bb','strict.happened',1,'things','discarded',X'7b22656e74697479223a22646973636172646564222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',3,0,1798158138469000,'refused',1798158138404000,0,'strict discarded',NULL);
INSERT INTO app_outbox VALUES(9,14,X'ac384df505c25d7aa6e3d54b3f15a1d5','strict.happened',1,'things','blocking',X'7b22656e74697479223a22626c6f636b696e67222c226e223a307d','application/json',NULL,NULL,0,0,NULL,NULL,1798158138417000,0,'strict',NULL);
INSERT INTO app_outbox VALUES(10,0,X'01a2aa93bc3973c099e9535ff680278c','thing.happened',1,'things','holding',X'7b22656e74697479223a22686f6c64696e67222c226e223a307d','application/json',NULL,NULL,0,0,4951758138425000,NULL,1798158138425000,0,NULL,NULL);
INSERT INTO app_outbox VALUES(11,3,X'45af9bc3e913547fa41f2df3ba72e3ff','thing.happened',1,'things','replayed',X'7b22656e74697479223a227265706c61796564222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',0,0,NULL,NULL,1798158138397000,1,NULL,NULL);
CREATE TABLE IF NOT EXISTS "app_outbox_meta" (
    singleton INTEGER PRIMARY KEY DEFAULT 1 CHECK (singleton = 1),
    service   TEXT    NOT NULL -- the source of every event
) STRICT;
INSERT INTO app_outbox_meta VALUES(1,'outboxgen/conformance');
CREATE TABLE IF NOT EXISTS "app_outbox_schema" (
    feature        TEXT    PRIMARY KEY,
    version        INTEGER NOT NULL, -- of the newest migration
    min_compatible INTEGER NOT NULL  -- the oldest version whose code these tables still serve
) STRICT, WITHOUT ROWID;
INSERT INTO app_outbox_schema VALUES('inbox',2,1);
INSERT INTO app_outbox_schema VALUES('outbox',3,1);
INSERT INTO app_outbox_schema VALUES('retention',1,1);
CREATE TABLE IF NOT EXISTS "app_outbox_relay" (
    relay      BLOB    PRIMARY KEY,
    expires_at INTEGER NOT NULL,
    lease      INTEGER NOT NULL,           -- how long it lasts
    expired    INTEGER NOT NULL DEFAULT 0, -- its lease ended before it was renewed
    writes     INTEGER NOT NULL DEFAULT 0  -- how often it has taken shards or settled events: fewer than before mean that a
                                           -- backup was restored
, unreachable TEXT NOT NULL DEFAULT '', reported_at INTEGER NOT NULL DEFAULT 0) STRICT, WITHOUT ROWID;
INSERT INTO app_outbox_relay VALUES(X'e894d6ba057856ecb6782ded3b41fbd5',1798158143438000,5000000,0,2,'',0);
CREATE TABLE IF NOT EXISTS "app_outbox_shard" (
    shard INTEGER PRIMARY KEY,
    relay BLOB,
    fence INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO app_outbox_shard VALUES(0,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(1,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(2,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(3,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(4,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(5,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(6,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(7,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(8,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(9,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(10,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(11,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(12,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(13,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(14,X'e894d6ba057856ecb6782ded3b41fbd5',1);
INSERT INTO app_outbox_shard VALUES(15,X'e894d6ba057856ecb6782ded3b41fbd5',1);
CREATE TABLE IF NOT EXISTS "app_outbox_dead" (
    id           BLOB    NOT NULL,
    shard        INTEGER NOT NULL,
    seq          INTEGER NOT NULL,
    type         TEXT    NOT NULL,
    version      INTEGER NOT NULL,
    topic        TEXT    NOT NULL,
    key          TEXT    NOT NULL,
    payload      BLOB    NOT NULL,
    content_type TEXT    NOT NULL,
    headers      TEXT,
    causation_id BLOB,
    attempts     INTEGER NOT NULL,
    last_error   TEXT    NOT NULL,
    created_at   INTEGER NOT NULL,
    died_at      INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER)),
    replays      INTEGER NOT NULL, policy TEXT,
    PRIMARY KEY (id, type, version) -- versions of one fact share an id
) STRICT;
INSERT INTO app_outbox_dead VALUES(X'3473abc7287054a2ad95c08076dc53cf',7,5,'thing.happened',1,'things','dead',X'7b22656e74697479223a2264656164222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',3,'refused',1798158138388000,1798158138455000,0,NULL);
CREATE TABLE IF NOT EXISTS "app_outbox_delayed" (
    number       INTEGER PRIMARY KEY,
    due_at       INTEGER NOT NULL CHECK (due_at BETWEEN -62135510400000000 AND 253402128000000000), -- the years 1 to 9999
    shard        INTEGER NOT NULL CHECK (shard >= 0),
    id           BLOB    NOT NULL CHECK (length(id) = 16),
    type         TEXT    NOT NULL CHECK (type GLOB '[a-z]*' AND type NOT GLOB '*[^a-z0-9_.]*' AND length(type) <= 100),
    version      INTEGER NOT NULL CHECK (version > 0),
    topic        TEXT    NOT NULL CHECK (topic <> ''),
    key          TEXT    NOT NULL CHECK (length(CAST(key AS BLOB)) <= 1024),
    payload      BLOB    NOT NULL,
    content_type TEXT    NOT NULL,
    headers      TEXT    CHECK (headers IS NULL OR json_type(headers) = 'object'),
    causation_id BLOB,
    policy       TEXT
) STRICT;
INSERT INTO app_outbox_delayed VALUES(1,4951758138423000,9,X'01a2aa93bc3772a48d3d5bd7aa94bd6b','thing.happened',1,'things','delayed',X'7b22656e74697479223a2264656c61796564222c226e223a307d','application/json',NULL,NULL,NULL);
CREATE TABLE IF NOT EXISTS "app_outbox_action" (
    id        BLOB    PRIMARY KEY CHECK (length(id) = 16),
    began_at  INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER)),
    actor     TEXT    NOT NULL,
    reason    TEXT    NOT NULL,
    command   TEXT    NOT NULL, -- such as dead replay
    selection TEXT    NOT NULL, -- which events
    events    INTEGER NOT NULL  -- how many of them were changed or shown so far
) STRICT;
INSERT INTO app_outbox_action VALUES(X'5745b1163469509ebc2d53e5e89c24ef',1798158138475000,'operator','fixed','dead replay','',1);
CREATE TABLE IF NOT EXISTS "app_inbox" (
    consumer   TEXT    NOT NULL,
    event_id   BLOB    NOT NULL CHECK (length(event_id) = 16),
    handled_at INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER)),
    PRIMARY KEY (consumer, event_id)
) STRICT, WITHOUT ROWID;
INSERT INTO app_inbox VALUES('witness',X'13255a32f7ba5d6089b91d2a8bb8d43d',1798158138479000);
CREATE TABLE IF NOT EXISTS "app_inbox_attempt" (
    consumer  TEXT    NOT NULL,
    event_id  BLOB    NOT NULL CHECK (length(event_id) = 16),
    version   INTEGER NOT NULL,
    attempts  INTEGER NOT NULL DEFAULT 1,
    begun     INTEGER NOT NULL DEFAULT 0, -- 1: the last one is under way, or its process has ended during it
    failed_at INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER)),
    PRIMARY KEY (consumer, event_id, version)
) STRICT, WITHOUT ROWID;
INSERT INTO app_inbox_attempt VALUES('witness',X'0fcb62df76d6529cac127dcfde3caa67',1,1,0,1798158138507000);
INSERT INTO app_inbox_attempt VALUES('witness',X'326174fba69c57b5bdefd3528bf07b77',1,1,0,1798158138491000);
INSERT INTO app_inbox_attempt VALUES('witness',X'8d37d4e522985e988abd8067f9633f6f',1,1,0,1798158138523000);
INSERT INTO app_inbox_attempt VALUES('witness',X'd73d6adb8343530db71d3b25ad673cd7',1,1,0,1798158138510000);
INSERT INTO app_inbox_attempt VALUES('witness',X'da981cc483435eaab4a7650c1aadc616',1,1,0,1798158138499000);
INSERT INTO app_inbox_attempt VALUES('witness',X'ddb0c65f22b55a37843faf2139f3df2f',1,1,1,1798158138532000);
CREATE TABLE IF NOT EXISTS "app_inbox_dead" (
    number       INTEGER PRIMARY KEY AUTOINCREMENT,
    consumer     TEXT    NOT NULL,
    event_id     BLOB    NOT NULL CHECK (length(event_id) = 16),
    type         TEXT    NOT NULL,
    version      INTEGER NOT NULL,
    source       TEXT    NOT NULL,
    topic        TEXT    NOT NULL,
    key          TEXT    NOT NULL,
    payload      BLOB    NOT NULL,
    content_type TEXT    NOT NULL,
    headers      TEXT,
    causation_id BLOB,
    created_at   INTEGER NOT NULL,
    attempts     INTEGER NOT NULL,
    last_error   TEXT    NOT NULL,
    died_at      INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER)),
    blocking     INTEGER NOT NULL,           -- the broker keeps the message, and later events of its key wait
    replaying    INTEGER NOT NULL DEFAULT 0, -- an operator wants the consumer to handle it again
    replays      INTEGER NOT NULL DEFAULT 0,
    replay_id    BLOB,                       -- if the message was published again to be applied again: its id in "app_inbox"
    UNIQUE (consumer, event_id, version)
) STRICT;
INSERT INTO app_inbox_dead VALUES(1,'witness',X'da981cc483435eaab4a7650c1aadc616','thing.happened',1,'outboxgen/conformance','things','parked',X'7b22656e74697479223a227061726b6564222c226e223a317d','application/json','{"tenant":"a"}',NULL,-62135596800000000,1,'refused',1798158138499000,0,0,0,NULL);
INSERT INTO app_inbox_dead VALUES(2,'witness',X'0fcb62df76d6529cac127dcfde3caa67','thing.happened',1,'outboxgen/conformance','things','replaying',X'7b22656e74697479223a227265706c6179696e67222c226e223a317d','application/json','{"tenant":"a"}',NULL,-62135596800000000,1,'refused',1798158138507000,0,1,1,NULL);
INSERT INTO app_inbox_dead VALUES(3,'witness',X'ccdb28caa3fe5cf0950ee0735119d09e','thing.happened',1,'outboxgen/conformance','things','again',X'7b22656e74697479223a22616761696e222c226e223a317d','application/json','{"tenant":"a"}',NULL,-62135596800000000,1,'refused',1798158138515000,0,0,0,X'd73d6adb8343530db71d3b25ad673cd7');
INSERT INTO app_inbox_dead VALUES(4,'witness',X'8d37d4e522985e988abd8067f9633f6f','thing.happened',1,'outboxgen/conformance','things','stuck',X'7b22656e74697479223a22737475636b222c226e223a317d','application/json','{"tenant":"a"}',NULL,-62135596800000000,1,'refused',1798158138523000,1,0,0,NULL);
CREATE TABLE IF NOT EXISTS "app_outbox_sent" (
    number       INTEGER PRIMARY KEY,
    shard        INTEGER NOT NULL,
    seq          INTEGER NOT NULL,
    id           BLOB    NOT NULL,
    type         TEXT    NOT NULL,
    version      INTEGER NOT NULL,
    topic        TEXT    NOT NULL,
    key          TEXT    NOT NULL,
    payload      BLOB    NOT NULL,
    content_type TEXT    NOT NULL,
    headers      TEXT,
    causation_id BLOB,
    attempts     INTEGER NOT NULL,
    created_at   INTEGER NOT NULL,
    sent_at      INTEGER NOT NULL DEFAULT (CAST(unixepoch('subsec') * 1000000 AS INTEGER))
) STRICT;
INSERT INTO app_outbox_sent VALUES(1,9,1,X'78db7d94792f51109138cdc9133f45ec','thing.happened',1,'things','published',X'7b22656e74697479223a227075626c6973686564222c226e223a307d','application/json','{"tenant":"a"}',X'7f00948d45fe5e5f806216ea2d332b3a',0,1798158138375000,1798158138454000);
CREATE TABLE IF NOT EXISTS "app_outbox_retention" (
    retention INTEGER PRIMARY KEY,
    asked_at  INTEGER NOT NULL
) STRICT;
INSERT INTO app_outbox_retention VALUES(86400000000,1798158138426000);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('goose_db_version',7);
INSERT INTO sqlite_sequence VALUES('app_outbox',11);
INSERT INTO sqlite_sequence VALUES('app_inbox_dead',4);
CREATE INDEX "app_outbox_retry" ON "app_outbox" (available_at) WHERE available_at IS NOT NULL;
CREATE INDEX "app_outbox_causation" ON "app_outbox" (causation_id) WHERE causation_id IS NOT NULL;
CREATE INDEX "app_outbox_delayed_due" ON "app_outbox_delayed" (due_at, number);
CREATE INDEX "app_outbox_dead_order" ON "app_outbox_dead" (died_at, seq);
CREATE INDEX "app_outbox_dead_type_order" ON "app_outbox_dead" (type, died_at, seq);
CREATE INDEX "app_outbox_dead_key_order" ON "app_outbox_dead" (key, died_at, seq);
CREATE INDEX "app_outbox_action_began" ON "app_outbox_action" (began_at, id);
CREATE INDEX "app_inbox_attempt_failed" ON "app_inbox_attempt" (failed_at);
CREATE INDEX "app_inbox_dead_consumer" ON "app_inbox_dead" (consumer, number);
CREATE INDEX "app_inbox_dead_key" ON "app_inbox_dead" (key, number);
CREATE INDEX "app_inbox_dead_event" ON "app_inbox_dead" (event_id);
CREATE INDEX "app_inbox_dead_waiting" ON "app_inbox_dead" (consumer, number) WHERE replaying OR blocking;
CREATE VIEW app_outbox_status AS
SELECT CASE WHEN available_at IS NULL THEN 'pending' ELSE 'retrying' END AS status,
       lower(hex(id)) AS id, type, version, topic, key, CAST(payload AS TEXT) AS payload, attempts, last_error,
       datetime(created_at / 1000000, 'unixepoch') AS created_at, datetime(available_at / 1000000, 'unixepoch') AS next_at
FROM "app_outbox"
UNION ALL
SELECT 'sent', lower(hex(id)), type, version, topic, key, CAST(payload AS TEXT), attempts, NULL,
       datetime(created_at / 1000000, 'unixepoch'), datetime(sent_at / 1000000, 'unixepoch')
FROM "app_outbox_sent"
UNION ALL
SELECT 'dead', lower(hex(id)), type, version, topic, key, CAST(payload AS TEXT), attempts, last_error,
       datetime(created_at / 1000000, 'unixepoch'), datetime(died_at / 1000000, 'unixepoch')
FROM "app_outbox_dead";
COMMIT;
