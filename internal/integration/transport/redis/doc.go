// Package redis tests runtime/publish/redis against Redis and Valkey.
package redis
