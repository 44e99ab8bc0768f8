// Package model checks histories of data types other than registers, such as sets, logs, queues, counters, locks and
// watches. [Models] lists them, and each has a file of its own. Most have a fast algorithm, which Porcupine
// cross-checks on short histories. The isolation levels of transactions are in [coup/checker/txn].
//
// Programs should import [coup/checker], which has aliases for the types here and whose API is stable.
package model
