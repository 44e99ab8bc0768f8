package compat

// Generated from commit 488d3b0: everything that package history exported, with its type. If this file compiles, so do
// programs written for that commit.

import (
	"io"
	"time"

	"coup/history"
)

var (
	_ history.F                                                        = history.CAS
	_ func(r io.Reader) (events []history.Event, torn bool, err error) = history.Decode
	_ func(w io.Writer, events []history.Event) error                  = history.EncodeEDN
	_ string                                                           = history.ErrorMismatch
	_ int64                                                            = history.Event{}.Index
	_ time.Duration                                                    = history.Event{}.Time
	_ int                                                              = history.Event{}.Process
	_ history.Type                                                     = history.Event{}.Type
	_ history.F                                                        = history.Event{}.F
	_ string                                                           = history.Event{}.Key
	_ history.Value                                                    = history.Event{}.Value
	_ string                                                           = history.Event{}.Node
	_ bool                                                             = history.Event{}.Lease
	_ int                                                              = history.Event{}.Attempts
	_ bool                                                             = history.Event{}.Repeated
	_ uint64                                                           = history.Event{}.Revision
	_ uint64                                                           = history.Event{}.Term
	_ string                                                           = history.Event{}.Error
	_ func(*history.Event) ([]byte, error)                             = (*history.Event).MarshalJSON
	_ func(*history.Event, []byte) error                               = (*history.Event).UnmarshalJSON
	_ history.Type                                                     = history.Fail
	_ string                                                           = history.FormatError{}.Path
	_ int                                                              = history.FormatError{}.Line
	_ string                                                           = history.FormatError{}.What
	_ func(*history.FormatError) string                                = (*history.FormatError).Error
	_ history.Type                                                     = history.Info
	_ history.Type                                                     = history.Invoke
	_ time.Duration                                                    = history.Never
	_ func(w io.Writer) *history.Writer                                = history.NewWriter
	_ history.Type                                                     = history.OK
	_ int64                                                            = history.Op{}.Index
	_ int                                                              = history.Op{}.Process
	_ history.F                                                        = history.Op{}.F
	_ string                                                           = history.Op{}.Key
	_ history.Value                                                    = history.Op{}.In
	_ history.Value                                                    = history.Op{}.Out
	_ time.Duration                                                    = history.Op{}.Invoke
	_ time.Duration                                                    = history.Op{}.Return
	_ history.Type                                                     = history.Op{}.Outcome
	_ string                                                           = history.Op{}.Node
	_ bool                                                             = history.Op{}.AskedLease
	_ bool                                                             = history.Op{}.ByLease
	_ int                                                              = history.Op{}.Attempts
	_ bool                                                             = history.Op{}.Repeated
	_ uint64                                                           = history.Op{}.Revision
	_ uint64                                                           = history.Op{}.Term
	_ string                                                           = history.Op{}.Error
	_ func(events []history.Event) ([]history.Op, error)               = history.Ops
	_ history.F                                                        = history.Read
	_ func(path string) (events []history.Event, torn bool, err error) = history.ReadFile
	_ func(events []history.Event) error                               = history.Validate
	_ history.Value
	_ history.F                                   = history.Write
	_ func(*history.Writer, *history.Event) error = (*history.Writer).Append
	_ func(*history.Writer) error                 = (*history.Writer).Flush
)
