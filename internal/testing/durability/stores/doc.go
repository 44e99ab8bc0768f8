// Package stores checks coup's file system against storage engines that are known to be durable. Each must survive
// repeated power losses, and each must lose data once its syncing is turned off. Run it with make disk-tests.
//
// It is a module of its own so that coup does not depend on bbolt.
package stores
