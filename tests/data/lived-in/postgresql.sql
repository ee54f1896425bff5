-- The lived-in database of PostgreSQL. tests/lib/livedin.py adds the settings, the subscription, the slot and more rows.
CREATE ROLE staff;
CREATE ROLE "Ann O'Neil" LOGIN PASSWORD 'secret' CONNECTION LIMIT 7 VALID UNTIL '2099-01-01' IN ROLE staff;
CREATE ROLE replicator LOGIN REPLICATION PASSWORD 'the user''s own';
ALTER ROLE "Ann O'Neil" SET timezone = 'America/St_Johns';
ALTER SYSTEM SET work_mem = '7MB';
SELECT pg_reload_conf();
CREATE TABLESPACE far OWNER staff LOCATION '/srv/db/far' WITH (random_page_cost = 2);
CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'sv';
CREATE DATABASE "old shop's" TEMPLATE template0 ENCODING 'EUC_CN' LOCALE 'C' TABLESPACE far;
ALTER ROLE "Ann O'Neil" IN DATABASE shop SET search_path = sales, public;
ALTER DATABASE shop SET default_transaction_isolation = serializable;

\connect "old shop's"
CREATE EXTENSION amcheck;
CREATE TABLE 客户 (name text PRIMARY KEY);
INSERT INTO 客户 VALUES ('张三'), ('李四');
ALTER DATABASE "old shop's" SET statement_timeout = 1;

\connect shop
CREATE EXTENSION amcheck;
CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION pg_stat_statements;
CREATE EXTENSION postgres_fdw;
CREATE SCHEMA sales AUTHORIZATION staff;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO staff;
CREATE COLLATION phonebook (provider = icu, locale = 'de-u-co-phonebk');
CREATE TYPE stage AS ENUM ('open', 'paid');

CREATE TABLE customers (name text COLLATE phonebook PRIMARY KEY, dropped int, mail citext UNIQUE, photo oid);
INSERT INTO customers SELECT n, 0, n || '@Example.test', lo_from_bytea(0, '\x00ff') FROM unnest('{Müller,Muff,Åsa,zoe}'::text[]) n;
ALTER TABLE customers DROP dropped, ADD credit numeric DEFAULT 9.5, ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON customers USING (name = current_user);
CREATE INDEX ON customers USING gin (name gin_trgm_ops);

-- From version 17 on, ANALYZE fails on this table, because it does not find tidy().
CREATE FUNCTION tidy(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT trim($1)';
CREATE FUNCTION sort_key(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN lower(tidy($1)); END';
CREATE TABLE labels AS SELECT ' New' AS name;
CREATE INDEX ON labels USING hash (sort_key(name));

CREATE SEQUENCE invoices START 1000 INCREMENT 10;
CREATE TABLE orders (
    id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    invoice bigint UNIQUE DEFAULT nextval('invoices'),
    customer text COLLATE phonebook DEFAULT 'Müller' REFERENCES customers,
    stage stage DEFAULT 'open',
    placed timestamptz,
    day date GENERATED ALWAYS AS ((placed AT TIME ZONE 'Asia/Shanghai')::date) STORED
) TABLESPACE far;
CREATE PUBLICATION orders FOR TABLE orders WITH (publish = 'insert');
CREATE MATERIALIZED VIEW sales.daily AS SELECT 1 AS one, now() AS refreshed;

CREATE TABLE audit (id int, body text) PARTITION BY HASH (id);
CREATE TABLE audit_0 PARTITION OF audit FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE audit_1 PARTITION OF audit FOR VALUES WITH (MODULUS 2, REMAINDER 1) TABLESPACE far;
INSERT INTO audit SELECT 0, string_agg(md5(i::text), '') FROM generate_series(1, 300) i; -- a TOAST value
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NULL; END';
CREATE TRIGGER audit AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION audit();

CREATE UNLOGGED TABLE carts (id serial PRIMARY KEY);
CREATE TABLE payments (id uuid PRIMARY KEY);
CREATE TABLE feed (id int PRIMARY KEY, updates int);
CREATE SERVER outside FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '10.77.0.50', dbname 'postgres');
CREATE USER MAPPING FOR postgres SERVER outside;
CREATE FOREIGN TABLE remote_feed (id int) SERVER outside OPTIONS (table_name 'feed');
ANALYZE customers, labels, audit;
