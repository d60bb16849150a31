CREATE SCHEMA messaging;
CREATE FUNCTION messaging.app_outbox_maintain(retention interval, OUT more boolean, OUT problems text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '2s'
    SET "TimeZone" TO 'UTC'
    SET "DateStyle" TO 'ISO'
    AS $_$
DECLARE
    chunk   CONSTANT integer := 5000; -- rows of one statement, so that it ends within a short statement_timeout
    prefix  CONSTANT text := 'app_outbox_sent_';
    agreed  record;
    keep    interval; -- NULL, and nothing is removed, if it cannot be read
    begins  timestamptz;
    part    text;
    done    integer;
    busy    boolean := false; -- the table is in use: what needs it for itself is left to the next call
BEGIN
    IF $1 IS NULL OR NOT $1 BETWEEN interval '0' AND interval '100 years' THEN
        RAISE EXCEPTION 'the retention % is not between 0 and 100 years', COALESCE($1::text, 'NULL')
            USING ERRCODE = 'invalid_parameter_value', HINT = 'Give the time for which published events are kept, such as interval ''72 hours'', or 0 to keep none.';
    END IF;
    more := false;
    problems := '';
    IF NOT pg_catalog.pg_try_advisory_xact_lock(6053282740462282988) THEN
        RETURN;
    END IF;
    -- A longer retention counts at once, a shorter one when nobody has asked for the longer one for a day.
    BEGIN
        SELECT m.retention, m.retention_asked_at AS asked_at, m.retention_next AS next INTO STRICT agreed FROM "messaging"."app_outbox_meta" m;
        keep := GREATEST(agreed.retention, $1);
        IF $1 > agreed.retention OR $1 = agreed.retention AND $1 > interval '0'
           AND (agreed.asked_at >= pg_catalog.now() - interval '5 minutes') IS NOT TRUE THEN
            UPDATE "messaging"."app_outbox_meta" SET retention = $1, retention_asked_at = pg_catalog.now(),
                retention_next = CASE WHEN $1 = agreed.retention THEN agreed.next ELSE interval '0' END;
        ELSIF $1 < agreed.retention AND agreed.asked_at >= pg_catalog.now() - interval '24 hours' THEN
            IF $1 > agreed.next THEN
                UPDATE "messaging"."app_outbox_meta" SET retention_next = $1;
            END IF;
        ELSIF $1 < agreed.retention THEN
            UPDATE "messaging"."app_outbox_meta" SET retention = GREATEST($1, agreed.next), retention_asked_at = pg_catalog.now(),
                retention_next = interval '0';
            keep := GREATEST($1, agreed.next);
        END IF;
    EXCEPTION WHEN OTHERS THEN
        problems := problems || 'agree on a retention: ' || SQLERRM || '; ';
    END;
    -- Old rows that no partition took. Where there are none, no right is needed.
    BEGIN
        IF pg_catalog.pg_relation_size('"messaging"."app_outbox_sent_default"'::regclass) > 0 THEN
            IF EXISTS (SELECT FROM "messaging"."app_outbox_sent_default" d WHERE d.sent_at < pg_catalog.now() - keep) THEN
                DELETE FROM "messaging"."app_outbox_sent_default" WHERE ctid = ANY (ARRAY(SELECT d.ctid FROM "messaging"."app_outbox_sent_default" d
                    WHERE d.sent_at < pg_catalog.now() - keep ORDER BY d.sent_at LIMIT chunk));
                GET DIAGNOSTICS done = ROW_COUNT;
                more := done >= chunk;
            END IF;
        END IF;
    EXCEPTION WHEN OTHERS THEN
        problems := problems || 'delete old rows of the default partition: ' || SQLERRM || '; ';
    END;
    FOR begins IN SELECT (current_date + n)::timestamptz FROM pg_catalog.generate_series(0, 2) AS n WHERE keep > interval '0' LOOP
        EXIT WHEN busy;
        BEGIN
            CONTINUE WHEN EXISTS (
                SELECT FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid,
                       LATERAL (SELECT pg_catalog.pg_get_expr(c.relpartbound, c.oid) AS bounds) AS b
                WHERE i.inhparent = '"messaging"."app_outbox_sent"'::regclass AND b.bounds <> 'DEFAULT'
                  AND COALESCE(pg_catalog."substring"(b.bounds, 'FROM [(]''([^'']+)''')::timestamptz, '-infinity') < begins + interval '24 hours'
                  AND COALESCE(pg_catalog."substring"(b.bounds, 'TO [(]''([^'']+)''')::timestamptz, 'infinity') > begins);
            -- Rows of that day which the default partition holds already stay there.
            CONTINUE WHEN EXISTS (
                SELECT FROM "messaging"."app_outbox_sent_default" d WHERE d.sent_at >= begins AND d.sent_at < begins + interval '24 hours');
            part := prefix || pg_catalog.to_char(begins, 'YYYYMMDD'::text);
            IF pg_catalog.to_regclass('"messaging".' || pg_catalog.quote_ident(part)) IS NOT NULL THEN
                part := part || '_2'; -- the name is taken by a table that is no partition
            END IF;
            -- The parent's lock comes first, so that this waits for other changes to the table instead of dying with
            -- them.
            LOCK TABLE "messaging"."app_outbox_sent" IN ACCESS EXCLUSIVE MODE;
            EXECUTE pg_catalog.format('CREATE TABLE %s%I PARTITION OF %s FOR VALUES FROM (%L) TO (%L)', VARIADIC ARRAY[
                '"messaging".', part, '"messaging"."app_outbox_sent"', begins::text, (begins + interval '24 hours')::text]);
            EXECUTE pg_catalog.format('ALTER TABLE %s%I REPLICA IDENTITY FULL', VARIADIC ARRAY['"messaging".', part]);
        EXCEPTION WHEN OTHERS THEN
            busy := SQLSTATE = '55P03';
            problems := problems || 'make a partition for ' || begins::date::text || ': ' || SQLERRM || '; ';
        END;
    END LOOP;
    done := 0;
    FOR part IN
        SELECT c.relname::text FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid
        WHERE i.inhparent = '"messaging"."app_outbox_sent"'::regclass AND NOT i.inhdetachpending
          AND pg_catalog.starts_with(c.relname::text, prefix)
          AND pg_catalog.substr(c.relname::text, pg_catalog.length(prefix) + 1) ~ '^[0-9]{8}(_2)?$'
          AND pg_catalog."substring"(pg_catalog.pg_get_expr(c.relpartbound, c.oid), 'TO [(]''([^'']+)''')::timestamptz <= pg_catalog.now() - keep
        ORDER BY 1
    LOOP
        EXIT WHEN busy;
        IF done = 10 THEN
            more := true;
            EXIT;
        END IF;
        BEGIN
            LOCK TABLE "messaging"."app_outbox_sent" IN ACCESS EXCLUSIVE MODE;
            EXECUTE pg_catalog.format('DROP TABLE %s%I', VARIADIC ARRAY['"messaging".', part]);
            done := done + 1;
        EXCEPTION WHEN OTHERS THEN
            busy := SQLSTATE = '55P03';
            problems := problems || 'drop ' || part || ': ' || SQLERRM || '; ';
        END;
    END LOOP;
    problems := pg_catalog.rtrim(problems, '; ');
END
$_$;
CREATE FUNCTION messaging.app_outbox_readable(seq bigint, shard integer, type text, version integer, topic text, key text, headers jsonb, attempts integer, created_at timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    AS $_$
DECLARE
    broken CONSTANT text := CASE
        WHEN seq <= 0 THEN 'outbox_seq_is_positive'
        WHEN shard < 0 THEN 'outbox_shard_is_not_negative'
        WHEN version <= 0 THEN 'outbox_version_is_positive'
        WHEN pg_catalog.octet_length(type) > 100 OR type COLLATE "C" !~ '^[a-z][a-z0-9_.]*$' THEN 'outbox_type_is_a_name'
        WHEN topic = '' THEN 'outbox_topic_is_given'
        WHEN pg_catalog.octet_length(key) > 1024 THEN 'outbox_key_is_short'
        WHEN attempts < 0 THEN 'outbox_attempts_are_counted'
        WHEN created_at NOT BETWEEN '0001-01-02 00:00:00+00'::timestamptz AND '9999-12-30 00:00:00+00'::timestamptz
            THEN 'outbox_created_at_is_a_time'
        WHEN headers IS NULL THEN NULL
        WHEN pg_catalog.jsonb_typeof(headers) <> 'object' OR pg_catalog.jsonb_path_exists(headers, 'strict $.* ? (@.type() != "string")')
            THEN 'outbox_headers_are_strings'
        END;
BEGIN
    IF broken IS NULL THEN
        RETURN true;
    END IF;
    RAISE EXCEPTION 'the event violates the rule "%"', broken
        USING ERRCODE = 'check_violation', CONSTRAINT = broken, TABLE = 'app_outbox';
END
$_$;
CREATE FUNCTION messaging.app_outbox_text(payload bytea) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
BEGIN
    RETURN pg_catalog.convert_from(payload, 'UTF8');
EXCEPTION WHEN data_exception THEN
    RETURN pg_catalog.encode(payload, 'escape');
END
$$;
CREATE TABLE messaging.app_inbox (
    consumer text NOT NULL,
    event_id uuid NOT NULL,
    handled_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_inbox_attempt (
    consumer text NOT NULL,
    event_id uuid NOT NULL,
    version integer NOT NULL,
    attempts integer DEFAULT 1 NOT NULL,
    begun boolean DEFAULT false NOT NULL,
    failed_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_inbox_dead (
    number bigint NOT NULL,
    consumer text NOT NULL,
    event_id uuid NOT NULL,
    type text NOT NULL,
    version integer NOT NULL,
    source text NOT NULL,
    topic text NOT NULL,
    key text NOT NULL,
    payload bytea NOT NULL,
    content_type text NOT NULL,
    headers jsonb,
    causation_id uuid,
    created_at timestamp with time zone NOT NULL,
    attempts integer NOT NULL,
    last_error text NOT NULL,
    died_at timestamp with time zone DEFAULT now() NOT NULL,
    blocking boolean NOT NULL,
    replaying boolean DEFAULT false NOT NULL,
    replays integer DEFAULT 0 NOT NULL,
    replay_id uuid
);
ALTER TABLE messaging.app_inbox_dead ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME messaging.app_inbox_dead_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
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
    interrupted boolean DEFAULT false NOT NULL,
    available_at timestamp with time zone,
    last_error text,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    replays integer,
    policy text,
    died_at timestamp with time zone,
    CONSTRAINT app_outbox_is_readable CHECK (messaging.app_outbox_readable(seq, shard, type, version, topic, key, headers, attempts, created_at))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='5000', autovacuum_vacuum_cost_delay='0', vacuum_truncate=off);
ALTER TABLE ONLY messaging.app_outbox ALTER COLUMN payload SET STORAGE MAIN;
CREATE TABLE messaging.app_outbox_action (
    id uuid NOT NULL,
    began_at timestamp with time zone DEFAULT now() NOT NULL,
    actor text NOT NULL,
    reason text NOT NULL,
    command text NOT NULL,
    selection text NOT NULL,
    events bigint NOT NULL
);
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
    died_at timestamp with time zone DEFAULT now() NOT NULL,
    replays integer,
    policy text
);
CREATE TABLE messaging.app_outbox_delayed (
    xid xid8 DEFAULT pg_current_xact_id() NOT NULL,
    number bigint NOT NULL,
    due_at timestamp with time zone NOT NULL,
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
    policy text,
    CONSTRAINT app_outbox_delayed_is_readable CHECK (messaging.app_outbox_readable((1)::bigint, shard, type, version, topic, key, headers, 0, due_at))
);
ALTER TABLE messaging.app_outbox_delayed ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME messaging.app_outbox_delayed_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE messaging.app_outbox_meta (
    singleton boolean DEFAULT true NOT NULL,
    service text NOT NULL,
    retention interval DEFAULT '00:00:00'::interval NOT NULL,
    retention_asked_at timestamp with time zone,
    retention_next interval DEFAULT '00:00:00'::interval NOT NULL,
    CONSTRAINT app_outbox_meta_singleton_check CHECK (singleton)
);
CREATE UNLOGGED TABLE messaging.app_outbox_relay (
    relay uuid NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    expired boolean DEFAULT false NOT NULL,
    unreachable text DEFAULT ''::text NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE messaging.app_outbox_schema (
    feature text NOT NULL,
    version integer NOT NULL,
    min_compatible integer NOT NULL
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
ALTER TABLE ONLY messaging.app_outbox_sent REPLICA IDENTITY FULL;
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
ALTER TABLE ONLY messaging.app_outbox_sent_20261225 REPLICA IDENTITY FULL;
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
ALTER TABLE ONLY messaging.app_outbox_sent_20261226 REPLICA IDENTITY FULL;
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
ALTER TABLE ONLY messaging.app_outbox_sent_20261227 REPLICA IDENTITY FULL;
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
ALTER TABLE ONLY messaging.app_outbox_sent_default REPLICA IDENTITY FULL;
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
    messaging.app_outbox_text(app_outbox.payload) AS payload,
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
    messaging.app_outbox_text(app_outbox_sent.payload) AS payload,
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
    messaging.app_outbox_text(app_outbox_dead.payload) AS payload,
    app_outbox_dead.attempts,
    app_outbox_dead.last_error,
    app_outbox_dead.created_at,
    app_outbox_dead.died_at AS next_at
   FROM messaging.app_outbox_dead;
CREATE TABLE public.goose_db_version (
    id integer NOT NULL,
    version_id bigint NOT NULL,
    is_applied boolean NOT NULL,
    tstamp timestamp without time zone DEFAULT now() NOT NULL
);
ALTER TABLE public.goose_db_version ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME public.goose_db_version_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_20261225 FOR VALUES FROM ('2026-12-25 00:00:00+00') TO ('2026-12-26 00:00:00+00');
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_20261226 FOR VALUES FROM ('2026-12-26 00:00:00+00') TO ('2026-12-27 00:00:00+00');
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_20261227 FOR VALUES FROM ('2026-12-27 00:00:00+00') TO ('2026-12-28 00:00:00+00');
ALTER TABLE ONLY messaging.app_outbox_sent ATTACH PARTITION messaging.app_outbox_sent_default DEFAULT;
INSERT INTO messaging.app_inbox VALUES ('witness', '13255a32-f7ba-5d60-89b9-1d2a8bb8d43d', '2026-12-25 00:22:18.050934+00');
INSERT INTO messaging.app_inbox_attempt VALUES ('witness', '326174fb-a69c-57b5-bdef-d3528bf07b77', 1, 1, false, '2026-12-25 00:22:18.052335+00');
INSERT INTO messaging.app_inbox_attempt VALUES ('witness', 'da981cc4-8343-5eaa-b4a7-650c1aadc616', 1, 1, false, '2026-12-25 00:22:18.053692+00');
INSERT INTO messaging.app_inbox_attempt VALUES ('witness', '0fcb62df-76d6-529c-ac12-7dcfde3caa67', 1, 1, false, '2026-12-25 00:22:18.056105+00');
INSERT INTO messaging.app_inbox_attempt VALUES ('witness', 'd73d6adb-8343-530d-b71d-3b25ad673cd7', 1, 1, false, '2026-12-25 00:22:18.057319+00');
INSERT INTO messaging.app_inbox_attempt VALUES ('witness', '8d37d4e5-2298-5e98-8abd-8067f9633f6f', 1, 1, false, '2026-12-25 00:22:18.058554+00');
INSERT INTO messaging.app_inbox_attempt VALUES ('witness', 'ddb0c65f-22b5-5a37-843f-af2139f3df2f', 1, 1, true, '2026-12-25 00:22:18.059867+00');
INSERT INTO messaging.app_inbox_dead OVERRIDING SYSTEM VALUE VALUES (1, 'witness', 'da981cc4-8343-5eaa-b4a7-650c1aadc616', 'thing.happened', 1, 'outboxgen/conformance', 'things', 'parked', '\x7b22656e74697479223a227061726b6564222c226e223a317d', 'application/json', '{"tenant": "a"}', NULL, '0001-01-01 00:00:00+00', 1, 'refused', '2026-12-25 00:22:18.053692+00', false, false, 0, NULL);
INSERT INTO messaging.app_inbox_dead OVERRIDING SYSTEM VALUE VALUES (3, 'witness', 'ccdb28ca-a3fe-5cf0-950e-e0735119d09e', 'thing.happened', 1, 'outboxgen/conformance', 'things', 'again', '\x7b22656e74697479223a22616761696e222c226e223a317d', 'application/json', '{"tenant": "a"}', NULL, '0001-01-01 00:00:00+00', 1, 'refused', '2026-12-25 00:22:18.057319+00', false, false, 0, 'd73d6adb-8343-530d-b71d-3b25ad673cd7');
INSERT INTO messaging.app_inbox_dead OVERRIDING SYSTEM VALUE VALUES (4, 'witness', '8d37d4e5-2298-5e98-8abd-8067f9633f6f', 'thing.happened', 1, 'outboxgen/conformance', 'things', 'stuck', '\x7b22656e74697479223a22737475636b222c226e223a317d', 'application/json', '{"tenant": "a"}', NULL, '0001-01-01 00:00:00+00', 1, 'refused', '2026-12-25 00:22:18.058554+00', true, false, 0, NULL);
INSERT INTO messaging.app_inbox_dead OVERRIDING SYSTEM VALUE VALUES (2, 'witness', '0fcb62df-76d6-529c-ac12-7dcfde3caa67', 'thing.happened', 1, 'outboxgen/conformance', 'things', 'replaying', '\x7b22656e74697479223a227265706c6179696e67222c226e223a317d', 'application/json', '{"tenant": "a"}', NULL, '0001-01-01 00:00:00+00', 1, 'refused', '2026-12-25 00:22:18.056105+00', false, true, 1, NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('736', 2, 12, 'b73def72-fa26-5533-a6b7-f712e9052ef0', 'thing.happened', 1, 'things', 'pending', '\x7b22656e74697479223a2270656e64696e67222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 0, false, NULL, NULL, '2026-12-25 00:22:17.948962+00', NULL, NULL, NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('743', 9, 14, 'ac384df5-05c2-5d7a-a6e3-d54b3f15a1d5', 'strict.happened', 1, 'things', 'blocking', '\x7b22656e74697479223a22626c6f636b696e67222c226e223a307d', 'application/json', NULL, NULL, 0, false, NULL, NULL, '2026-12-25 00:22:17.967403+00', NULL, 'strict', NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('745', 10, 0, '01a2aa93-ba73-7175-87de-5ca5eb30ace3', 'thing.happened', 1, 'things', 'holding', '\x7b22656e74697479223a22686f6c64696e67222c226e223a307d', 'application/json', NULL, NULL, 0, false, '2126-12-01 00:22:17.968671+00', NULL, '2026-12-25 00:22:17.968671+00', NULL, NULL, NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('737', 3, 7, 'a9ca4241-c285-592e-b207-1b90094b0c39', 'thing.happened', 1, 'things', 'retrying', '\x7b22656e74697479223a227265747279696e67222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 2, false, '2126-12-01 00:22:18.040135+00', 'timeout', '2026-12-25 00:22:17.949322+00', NULL, NULL, NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('738', 4, 1, 'f23bf16c-4025-5342-91a6-bc72327925b9', 'thing.happened', 1, 'things', 'interrupted', '\x7b22656e74697479223a22696e746572727570746564222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 1, true, '2026-12-25 00:22:18.040221+00', '', '2026-12-25 00:22:17.951234+00', NULL, NULL, NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('741', 7, 14, 'a2902b77-47b1-5651-8bb1-99c2c2cc4db0', 'strict.happened', 1, 'things', 'blocking', '\x7b22656e74697479223a22626c6f636b696e67222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 3, false, 'infinity', 'refused', '2026-12-25 00:22:17.952317+00', NULL, 'strict', '2026-12-25 00:22:18.041438+00');
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('755', 11, 3, '45af9bc3-e913-547f-a41f-2df3ba72e3ff', 'thing.happened', 1, 'things', 'replayed', '\x7b22656e74697479223a227265706c61796564222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 0, false, NULL, NULL, '2026-12-25 00:22:17.951975+00', 1, NULL, NULL);
INSERT INTO messaging.app_outbox OVERRIDING SYSTEM VALUE VALUES ('742', 8, 8, 'ac58e7e1-a17f-5783-8794-590e2eeef8bb', 'strict.happened', 1, 'things', 'discarded', '\x7b22656e74697479223a22646973636172646564222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 3, false, '2026-12-25 00:22:18.0497+00', 'refused', '2026-12-25 00:22:17.955773+00', NULL, 'strict discarded', NULL);
INSERT INTO messaging.app_outbox_action VALUES ('5745b116-3469-509e-bc2d-53e5e89c24ef', '2026-12-25 00:22:18.050487+00', 'operator', 'fixed', 'dead replay', '', 1);
INSERT INTO messaging.app_outbox_dead VALUES ('3473abc7-2870-54a2-ad95-c08076dc53cf', 7, 5, 'thing.happened', 1, 'things', 'dead', '\x7b22656e74697479223a2264656164222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 3, 'refused', '2026-12-25 00:22:17.951643+00', '2026-12-25 00:22:18.038914+00', NULL, NULL);
INSERT INTO messaging.app_outbox_delayed OVERRIDING SYSTEM VALUE VALUES ('744', 1, '2126-12-01 00:22:17.967894+00', 9, '01a2aa93-ba6f-7e98-a90d-714886cea5d0', 'thing.happened', 1, 'things', 'delayed', '\x7b22656e74697479223a2264656c61796564222c226e223a307d', 'application/json', NULL, NULL, NULL);
INSERT INTO messaging.app_outbox_meta VALUES (true, 'outboxgen/conformance', '24:00:00', '2026-12-25 00:22:17.971821+00', '00:00:00');
INSERT INTO messaging.app_outbox_relay VALUES ('e894d6ba-0578-56ec-b678-2ded3b41fbd5', '2026-12-25 00:22:23.031946+00', false, '', '2026-12-25 00:22:18.031886+00');
INSERT INTO messaging.app_outbox_schema VALUES ('outbox', 4, 1);
INSERT INTO messaging.app_outbox_schema VALUES ('inbox', 2, 1);
INSERT INTO messaging.app_outbox_schema VALUES ('retention', 2, 1);
INSERT INTO messaging.app_outbox_sent_20261225 VALUES (9, 1, '78db7d94-792f-5110-9138-cdc9133f45ec', 'thing.happened', 1, 'things', 'published', '\x7b22656e74697479223a227075626c6973686564222c226e223a307d', 'application/json', '{"tenant": "a"}', '7f00948d-45fe-5e5f-8062-16ea2d332b3a', 0, '2026-12-25 00:22:17.947536+00', '2026-12-25 00:22:18.038914+00');
INSERT INTO messaging.app_outbox_shard VALUES (0, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (1, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (2, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (3, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (4, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (5, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (6, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (7, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (8, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (9, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (10, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (11, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (12, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (13, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (14, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO messaging.app_outbox_shard VALUES (15, 'e894d6ba-0578-56ec-b678-2ded3b41fbd5', 1);
INSERT INTO public.goose_db_version VALUES (1, 0, true, '2026-12-25 00:22:17.817388');
INSERT INTO public.goose_db_version VALUES (2, 1, true, '2026-12-25 00:22:17.840261');
INSERT INTO public.goose_db_version VALUES (3, 2, true, '2026-12-25 00:22:17.876082');
INSERT INTO public.goose_db_version VALUES (4, 3, true, '2026-12-25 00:22:17.879001');
INSERT INTO public.goose_db_version VALUES (5, 4, true, '2026-12-25 00:22:17.892721');
INSERT INTO public.goose_db_version VALUES (6, 5, true, '2026-12-25 00:22:17.911895');
INSERT INTO public.goose_db_version VALUES (7, 6, true, '2026-12-25 00:22:17.914671');
INSERT INTO public.goose_db_version VALUES (8, 7, true, '2026-12-25 00:22:17.927668');
INSERT INTO public.goose_db_version VALUES (9, 8, true, '2026-12-25 00:22:17.945998');
SELECT pg_catalog.setval('messaging.app_inbox_dead_number_seq', 4, true);
SELECT pg_catalog.setval('messaging.app_outbox_delayed_number_seq', 1, true);
SELECT pg_catalog.setval('messaging.app_outbox_seq', 11, true);
SELECT pg_catalog.setval('public.goose_db_version_id_seq', 9, true);
ALTER TABLE ONLY messaging.app_inbox_attempt
    ADD CONSTRAINT app_inbox_attempt_pkey PRIMARY KEY (consumer, event_id, version);
ALTER TABLE ONLY messaging.app_inbox_dead
    ADD CONSTRAINT app_inbox_dead_pkey PRIMARY KEY (consumer, event_id, version);
ALTER TABLE ONLY messaging.app_inbox
    ADD CONSTRAINT app_inbox_pkey PRIMARY KEY (consumer, event_id);
ALTER TABLE ONLY messaging.app_outbox_action
    ADD CONSTRAINT app_outbox_action_pkey PRIMARY KEY (id);
ALTER TABLE ONLY messaging.app_outbox_dead
    ADD CONSTRAINT app_outbox_dead_pkey PRIMARY KEY (id, type, version);
ALTER TABLE ONLY messaging.app_outbox_delayed
    ADD CONSTRAINT app_outbox_delayed_pkey PRIMARY KEY (number);
ALTER TABLE ONLY messaging.app_outbox_meta
    ADD CONSTRAINT app_outbox_meta_pkey PRIMARY KEY (singleton);
ALTER TABLE ONLY messaging.app_outbox
    ADD CONSTRAINT app_outbox_pkey PRIMARY KEY (seq);
ALTER TABLE ONLY messaging.app_outbox_relay
    ADD CONSTRAINT app_outbox_relay_pkey PRIMARY KEY (relay);
ALTER TABLE ONLY messaging.app_outbox_schema
    ADD CONSTRAINT app_outbox_schema_pkey PRIMARY KEY (feature);
ALTER TABLE ONLY messaging.app_outbox_shard
    ADD CONSTRAINT app_outbox_shard_pkey PRIMARY KEY (shard);
ALTER TABLE ONLY public.goose_db_version
    ADD CONSTRAINT goose_db_version_pkey PRIMARY KEY (id);
CREATE INDEX app_inbox_attempt_failed ON messaging.app_inbox_attempt USING btree (failed_at);
CREATE INDEX app_inbox_dead_consumer ON messaging.app_inbox_dead USING btree (consumer, number);
CREATE INDEX app_inbox_dead_event ON messaging.app_inbox_dead USING btree (event_id);
CREATE INDEX app_inbox_dead_key ON messaging.app_inbox_dead USING btree (key, number);
CREATE UNIQUE INDEX app_inbox_dead_number ON messaging.app_inbox_dead USING btree (number);
CREATE INDEX app_inbox_dead_waiting ON messaging.app_inbox_dead USING btree (consumer, number) WHERE (replaying OR blocking);
CREATE INDEX app_outbox_action_began ON messaging.app_outbox_action USING btree (began_at, id);
CREATE INDEX app_outbox_causation ON messaging.app_outbox USING btree (causation_id, seq) WHERE (causation_id IS NOT NULL);
CREATE INDEX app_outbox_dead_key_order ON messaging.app_outbox_dead USING btree (key, died_at, seq);
CREATE INDEX app_outbox_dead_order ON messaging.app_outbox_dead USING btree (died_at, seq);
CREATE INDEX app_outbox_dead_type_order ON messaging.app_outbox_dead USING btree (type, died_at, seq);
CREATE INDEX app_outbox_delayed_due ON messaging.app_outbox_delayed USING btree (due_at, number);
CREATE INDEX app_outbox_read ON messaging.app_outbox USING btree (shard, seq);
CREATE INDEX app_outbox_retry ON messaging.app_outbox USING btree (shard, available_at) WHERE (available_at IS NOT NULL);
CREATE INDEX app_outbox_sent_order ON ONLY messaging.app_outbox_sent USING btree (sent_at, seq);
CREATE INDEX app_outbox_sent_20261225_sent_at_seq_idx ON messaging.app_outbox_sent_20261225 USING btree (sent_at, seq);
CREATE INDEX app_outbox_sent_20261226_sent_at_seq_idx ON messaging.app_outbox_sent_20261226 USING btree (sent_at, seq);
CREATE INDEX app_outbox_sent_20261227_sent_at_seq_idx ON messaging.app_outbox_sent_20261227 USING btree (sent_at, seq);
CREATE INDEX app_outbox_sent_default_sent ON messaging.app_outbox_sent_default USING btree (sent_at);
ALTER INDEX messaging.app_outbox_sent_order ATTACH PARTITION messaging.app_outbox_sent_20261225_sent_at_seq_idx;
ALTER INDEX messaging.app_outbox_sent_order ATTACH PARTITION messaging.app_outbox_sent_20261226_sent_at_seq_idx;
ALTER INDEX messaging.app_outbox_sent_order ATTACH PARTITION messaging.app_outbox_sent_20261227_sent_at_seq_idx;
REVOKE ALL ON FUNCTION messaging.app_outbox_maintain(retention interval, OUT more boolean, OUT problems text) FROM PUBLIC;
GRANT SELECT ON TABLE messaging.app_outbox_meta TO PUBLIC;
GRANT SELECT ON TABLE messaging.app_outbox_schema TO PUBLIC;
