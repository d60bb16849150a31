CREATE SCHEMA messaging;
CREATE FUNCTION messaging.app_outbox_maintain(retention interval) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '2s'
    SET "TimeZone" TO 'UTC'
    AS $_$
DECLARE
    day  date;
    part text;
BEGIN
    IF NOT pg_try_advisory_xact_lock(6053282740462282988) THEN
        RETURN;
    END IF;
    -- Old rows that no partition took are deleted in chunks, before anything that may lack a right.
    DELETE FROM "messaging"."app_outbox_sent_default" WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM "messaging"."app_outbox_sent_default" WHERE sent_at < now() - retention LIMIT 50000));
    FOR day IN SELECT current_date + n FROM generate_series(0, 2) AS n LOOP
        part := 'app_outbox_sent_' || to_char(day, 'YYYYMMDD');
        IF retention > interval '0' AND to_regclass('"messaging".' || quote_ident(part)) IS NULL
           -- Rows of that day which the default partition holds already stay there.
           AND NOT EXISTS (SELECT FROM "messaging"."app_outbox_sent_default" WHERE sent_at >= day AND sent_at < day + 1) THEN
            -- The parent's lock comes first, so that this waits for other changes to the table instead of dying with them.
            LOCK TABLE "messaging"."app_outbox_sent" IN ACCESS EXCLUSIVE MODE;
            EXECUTE format('CREATE TABLE %s%I PARTITION OF "messaging"."app_outbox_sent" FOR VALUES FROM (%L) TO (%L)',
                '"messaging".', part, day::timestamptz, (day + 1)::timestamptz);
        END IF;
    END LOOP;
    FOR part IN
        SELECT c.relname FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
        WHERE i.inhparent = '"messaging"."app_outbox_sent"'::regclass AND c.relname ~ '_[0-9]{8}$'
          AND to_date(right(c.relname, 8), 'YYYYMMDD') + 1 <= (now() - retention)::date
    LOOP
        LOCK TABLE "messaging"."app_outbox_sent" IN ACCESS EXCLUSIVE MODE;
        EXECUTE format('DROP TABLE %s%I', '"messaging".', part);
    END LOOP;
END
$_$;
CREATE TABLE messaging.app_inbox (
    consumer text NOT NULL,
    event_id uuid NOT NULL,
    handled_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_outbox (
    xid xid8 DEFAULT pg_current_xact_id() NOT NULL,
    seq bigint NOT NULL,
    shard integer NOT NULL,
    id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer DEFAULT 0 NOT NULL,
    begun boolean DEFAULT false NOT NULL,
    available_at timestamp with time zone,
    last_error text,
    created_at timestamp with time zone DEFAULT now() NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_vacuum_cost_delay='0', vacuum_truncate=off);
ALTER TABLE ONLY messaging.app_outbox ALTER COLUMN payload SET STORAGE MAIN;
CREATE TABLE messaging.app_outbox_dead (
    id uuid NOT NULL,
    shard integer NOT NULL,
    seq bigint NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer NOT NULL,
    last_error text NOT NULL,
    created_at timestamp with time zone NOT NULL,
    died_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_outbox_relay (
    relay uuid NOT NULL,
    expires_at timestamp with time zone NOT NULL
);
CREATE TABLE messaging.app_outbox_sent (
    shard integer NOT NULL,
    seq bigint NOT NULL,
    id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer NOT NULL,
    created_at timestamp with time zone NOT NULL,
    sent_at timestamp with time zone DEFAULT now() NOT NULL
)
PARTITION BY RANGE (sent_at);
CREATE TABLE messaging.app_outbox_sent_20261225 (
    shard integer NOT NULL,
    seq bigint NOT NULL,
    id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer NOT NULL,
    created_at timestamp with time zone NOT NULL,
    sent_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_outbox_sent_20261226 (
    shard integer NOT NULL,
    seq bigint NOT NULL,
    id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer NOT NULL,
    created_at timestamp with time zone NOT NULL,
    sent_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_outbox_sent_20261227 (
    shard integer NOT NULL,
    seq bigint NOT NULL,
    id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer NOT NULL,
    created_at timestamp with time zone NOT NULL,
    sent_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_outbox_sent_default (
    shard integer NOT NULL,
    seq bigint NOT NULL,
    id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    attempts integer NOT NULL,
    created_at timestamp with time zone NOT NULL,
    sent_at timestamp with time zone DEFAULT now() NOT NULL
);
ALTER TABLE messaging.app_outbox ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME messaging.app_outbox_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE messaging.app_outbox_shard (
    shard integer NOT NULL,
    relay uuid,
    fence bigint DEFAULT 0 NOT NULL
);
CREATE VIEW messaging.app_outbox_status AS
 SELECT
        CASE
            WHEN (app_outbox.available_at IS NULL) THEN 'pending'::text
            ELSE 'retrying'::text
        END AS status,
    app_outbox.id,
    app_outbox.type,
    app_outbox.version,
    app_outbox.topic,
    app_outbox.key,
    convert_from(app_outbox.payload, 'UTF8'::name) AS payload,
    app_outbox.attempts,
    app_outbox.last_error,
    app_outbox.created_at,
    app_outbox.available_at AS next_at
   FROM messaging.app_outbox
UNION ALL
 SELECT 'sent'::text AS status,
    app_outbox_sent.id,
    app_outbox_sent.type,
    app_outbox_sent.version,
    app_outbox_sent.topic,
    app_outbox_sent.key,
    convert_from(app_outbox_sent.payload, 'UTF8'::name) AS payload,
    app_outbox_sent.attempts,
    NULL::text AS last_error,
    app_outbox_sent.created_at,
    app_outbox_sent.sent_at AS next_at
   FROM messaging.app_outbox_sent
UNION ALL
 SELECT 'dead'::text AS status,
    app_outbox_dead.id,
    app_outbox_dead.type,
    app_outbox_dead.version,
    app_outbox_dead.topic,
    app_outbox_dead.key,
    convert_from(app_outbox_dead.payload, 'UTF8'::name) AS payload,
    app_outbox_dead.attempts,
    app_outbox_dead.last_error,
    app_outbox_dead.created_at,
    app_outbox_dead.died_at AS next_at
   FROM messaging.app_outbox_dead;
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_20261225 FOR VALUES FROM ('2026-12-25 00:00:00+00') TO ('2026-12-26 00:00:00+00');
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_20261226 FOR VALUES FROM ('2026-12-26 00:00:00+00') TO ('2026-12-27 00:00:00+00');
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_20261227 FOR VALUES FROM ('2026-12-27 00:00:00+00') TO ('2026-12-28 00:00:00+00');
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_default DEFAULT;
INSERT INTO messaging.app_inbox VALUES ('witness', '01a2aa9a-e15d-7cbc-a040-3fe115304a94', '2026-12-25 00:30:06.691095+00');
INSERT INTO messaging.app_inbox VALUES ('witness', '01a2aa9a-e167-7ae5-8718-4ec233ac4f11', '2026-12-25 00:30:06.696409+00');
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('744', 2, 12, '01a2aa9a-e165-7e9b-95ca-8611822c6ed1', 'thing.happened', 1, 'things', 'pending', '\x7b22656e74697479223a2270656e64696e67222c226e223a317d', 'application/json', NULL, NULL, 0, false, NULL, NULL, '2026-12-25 00:30:06.693882+00');
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('745', 3, 10, '01a2aa9a-e167-7ae5-8718-4ec233ac4f11', 'thing.happened', 1, 'things', 'applied', '\x7b22656e74697479223a226170706c696564222c226e223a317d', 'application/json', NULL, NULL, 0, false, NULL, NULL, '2026-12-25 00:30:06.695645+00');
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('747', 4, 7, '01a2aa9a-e169-71ce-bdbe-55185a74948b', 'thing.happened', 1, 'things', 'retrying', '\x7b22656e74697479223a227265747279696e67222c226e223a317d', 'application/json', '{"tenant": "a"}', 'aa91d49c-2ffc-4835-b1bd-d5fadb551d05', 2, false, '2026-12-25 00:30:07.724309+00', 'timeout', '2026-12-25 00:30:06.696996+00');
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('748', 5, 1, '01a2aa9a-e16a-7823-8858-ae3382909edf', 'thing.happened', 1, 'things', 'interrupted', '\x7b22656e74697479223a22696e746572727570746564222c226e223a317d', 'application/json', NULL, NULL, 1, true, '2026-12-25 00:30:06.724482+00', '', '2026-12-25 00:30:06.698471+00');
INSERT INTO messaging.app_outbox_dead VALUES ('01a2aa9a-e172-7241-8f4d-0f3ea31ab84c', 7, 6, 'thing.happened', 1, 'things', 'dead', '\x7b22656e74697479223a2264656164222c226e223a317d', 'application/json', '{"tenant": "a"}', 'fc2d7c55-a1a7-4b40-9d21-b47fa8172de8', 3, 'refused', '2026-12-25 00:30:06.705742+00', '2026-12-25 00:30:06.729024+00');
INSERT INTO messaging.app_outbox_dead VALUES ('01a2aa9a-e172-7ee3-adc6-03ec592ca969', 1, 7, 'thing.happened', 1, 'things', 'unwanted', '\x7b22656e74697479223a22756e77616e746564222c226e223a317d', 'application/json', NULL, NULL, 3, 'refused', '2026-12-25 00:30:06.70692+00', '2026-12-25 00:30:06.729024+00');
INSERT INTO messaging.app_outbox_relay VALUES ('1ba3882e-4372-4774-a702-0e71fdceb89c', '2026-12-25 00:30:26.710311+00');
INSERT INTO messaging.app_outbox_sent_20261225 VALUES (15, 1, '01a2aa9a-e15d-7cbc-a040-3fe115304a94', 'thing.happened', 1, 'things', 'sent', '\x7b22656e74697479223a2273656e74222c226e223a317d', 'application/json', NULL, NULL, 0, '2026-12-25 00:30:06.685703+00', '2026-12-25 00:30:06.716615+00');
INSERT INTO messaging.app_outbox_shard VALUES (0, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (1, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (2, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (3, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (4, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (5, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (6, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (7, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (8, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (9, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (10, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (11, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (12, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (13, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (14, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
INSERT INTO messaging.app_outbox_shard VALUES (15, '1ba3882e-4372-4774-a702-0e71fdceb89c', 1);
SELECT pg_catalog.setval('messaging.app_outbox_seq', 7, true);
ALTER TABLE ONLY messaging.app_inbox
    ADD CONSTRAINT app_inbox_pkey PRIMARY KEY (consumer, event_id);
ALTER TABLE ONLY messaging.app_outbox_dead
    ADD CONSTRAINT app_outbox_dead_pkey PRIMARY KEY (id);
ALTER TABLE ONLY messaging.app_outbox
    ADD CONSTRAINT app_outbox_pkey PRIMARY KEY (seq);
ALTER TABLE ONLY messaging.app_outbox_relay
    ADD CONSTRAINT app_outbox_relay_pkey PRIMARY KEY (relay);
ALTER TABLE ONLY messaging.app_outbox_shard
    ADD CONSTRAINT app_outbox_shard_pkey PRIMARY KEY (shard);
CREATE INDEX app_outbox_causation ON messaging.app_outbox USING btree (causation_id) WHERE (causation_id IS NOT NULL);
CREATE INDEX app_outbox_dead_died ON messaging.app_outbox_dead USING btree (died_at, id);
CREATE INDEX app_outbox_read ON messaging.app_outbox USING btree (shard, seq);
CREATE INDEX app_outbox_retry ON messaging.app_outbox USING btree (shard, available_at) WHERE (available_at IS NOT NULL);
