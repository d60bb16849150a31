CREATE TABLE invoices (
    tenant text NOT NULL DEFAULT current_setting('app.tenant') CHECK (tenant <> ''),
    number bigint NOT NULL,
    bookings integer NOT NULL DEFAULT 0,
    reminders integer NOT NULL DEFAULT 0,
    PRIMARY KEY (tenant, number)
);

ALTER TABLE invoices ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own_rows ON invoices USING (tenant = current_setting('app.tenant'));
