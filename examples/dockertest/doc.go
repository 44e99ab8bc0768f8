// Package dockertest shows how to inject faults into a Redis server that a Go test starts with dockertest. To test your
// own system, copy redis_test.go and change the container and the client.
package dockertest
