-- +goose Up
CREATE TABLE orders (id uuid PRIMARY KEY);

-- +goose Down
DROP TABLE orders;
