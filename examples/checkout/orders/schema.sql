CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, cents bigint NOT NULL);

CREATE TABLE IF NOT EXISTS countries (code text PRIMARY KEY);
INSERT INTO countries VALUES ('DE'), ('US') ON CONFLICT DO NOTHING;

CREATE TABLE IF NOT EXISTS shipments (
  number    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  operation text NOT NULL UNIQUE,
  order_id  text NOT NULL,
  payment   text NOT NULL,
  country   text NOT NULL CONSTRAINT served_country REFERENCES countries
);
