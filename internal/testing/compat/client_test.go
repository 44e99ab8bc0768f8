package compat

// Generated from commit 488d3b0: everything that package client exported, with its type. If this file compiles, so do
// programs written for that commit.

import (
	"context"
	"crypto/tls"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

var (
	_ func(a api.Answer, found bool) client.Result                                                 = client.Answered
	_ api.ErrorType                                                                                = client.BadReply
	_ func(*client.Client, context.Context, string, string, string, string) (client.Result, error) = (*client.Client).CAS
	_ func(*client.Client, context.Context, string, ...confchange.Change) (api.ChangeAnswer,
		error) = (*client.Client).Change
	_ func(*client.Client) = (*client.Client).
		Close
	_ func(*client.Client, context.Context, string) (api.Configuration, error) = (*client.Client).
		Configuration
	_ func(*client.Client, context.Context, string, string) (client.Result,
		error) = (*client.Client).Delete
	_ func(*client.Client, context.Context, string, string) (client.Result,
		error) = (*client.Client).FollowerRead
	_ func(*client.Client, string, string) error = (*client.Client).
		Learn
	_ func(*client.Client, context.Context, string, string) (client.Result,
		error) = (*client.Client).LeaseRead
	_ func(*client.Client, context.Context, string, string) (api.List, error)  = (*client.Client).List
	_ func(*client.Client, context.Context, string) (api.Configuration, error) = (*client.Client).
		Members
	_ func(*client.Client) []string = (*client.Client).
		Nodes
	_ func(*client.Client, context.Context, string, time.Duration) (*client.Session,
		error) = (*client.Client).OpenSession
	_ func(*client.Client, context.Context, string, string) (client.Result, error) = (*client.Client).Read
	_ func(*client.Client, context.Context, string, string) (client.Result,
		error) = (*client.Client).Stale
	_ func(*client.Client, context.Context, string) (api.Status, error) = (*client.Client).
		Status
	_ func(*client.Client, context.Context, string) (api.LeadershipAnswer, error) = (*client.Client).
		StepDown
	_ func(*client.Client, context.Context, string) (api.SnapshotAnswer, error) = (*client.Client).
		TakeSnapshot
	_ func(*client.Client, context.Context, string, string) (api.LeadershipAnswer,
		error) = (*client.Client).Transfer
	_ func(*client.Client, context.Context, string) (api.SnapshotAnswer, error) = (*client.Client).
		Truncate
	_ func(*client.Client, context.Context, string, string, uint64) (api.List,
		error) = (*client.Client).Watch
	_ func(*client.Client, context.Context, string, string, string) (client.Result,
		error) = (*client.Client).Write
	_ api.ErrorType                             = client.ConnectionLost
	_ int                                       = client.DefaultRedirects
	_ api.ErrorType                             = client.Error{}.Type
	_ string                                    = client.Error{}.Message
	_ bool                                      = client.Error{}.Definite
	_ string                                    = client.Error{}.Node
	_ int                                       = client.Error{}.Status
	_ string                                    = client.Error{}.Leader
	_ string                                    = client.Error{}.LeaderURL
	_ *string                                   = client.Error{}.Value
	_ uint64                                    = client.Error{}.Revision
	_ uint64                                    = client.Error{}.Index
	_ uint64                                    = client.Error{}.Term
	_ bool                                      = client.Error{}.Lease
	_ bool                                      = client.Error{}.Repeated
	_ uint64                                    = client.Error{}.Sequence
	_ string                                    = client.Error{}.RequestID
	_ *raft.Configuration                       = client.Error{}.Configuration
	_ *api.Lag                                  = client.Error{}.Lag
	_ *confchange.Change                        = client.Error{}.Change
	_ error                                     = client.Error{}.Err
	_ func(*client.Error) (client.Result, bool) = (*client.Error).
		Absent
	_ func(*client.Error) string = (*client.Error).
		Elsewhere
	_ func(*client.Error) string = (*client.Error).Error
	_ func(*client.Error) error  = (*client.Error).
		Unwrap
	_ func(node string, effect bool, err error) *client.Error                 = client.Failed
	_ func(nodes map[string]string, o client.Options) (*client.Client, error) = client.New
	_ func(err error) error                                                   = client.NotSent
	_ time.Duration                                                           = client.Options{}.Timeout
	_ time.Duration                                                           = client.Options{}.DialTimeout
	_ int                                                                     = client.Options{}.MaxRedirects
	_ int                                                                     = client.Options{}.MaxIdleConnections
	_ bool                                                                    = client.Options{}.FollowURLs
	_ bool                                                                    = client.Options{}.ByID
	_ *tls.Config                                                             = client.Options{}.TLS
	_ func(node string, effect bool, status int, r api.Error) *client.Error   = client.Refused
	_ string                                                                  = client.Result{}.Value
	_ bool                                                                    = client.Result{}.Found
	_ uint64                                                                  = client.Result{}.Revision
	_ uint64                                                                  = client.Result{}.Index
	_ uint64                                                                  = client.Result{}.Term
	_ string                                                                  = client.Result{}.Node
	_ bool                                                                    = client.Result{}.Repeated
	_ bool                                                                    = client.Result{}.Lease
	_ func(*client.Session, uint64)                                           = (*client.Session).
		Abandon
	_ func(*client.Session, context.Context, string, string, string, string) (client.Result, error) = (*client.Session).CAS
	_ func(*client.Session, context.Context, string) error                                          = (*client.Session).
		Close
	_ func(*client.Session, context.Context, string, string) (client.Result,
		error) = (*client.Session).Delete
	_ func(*client.Session, context.Context, string, string) (client.Result,
		error) = (*client.Session).Delist
	_ func(*client.Session, context.Context, string, string, string) (client.Result,
		error) = (*client.Session).Enlist
	_ func(*client.Session) uint64 = (*client.Session).ID
	_ func(*client.Session, context.Context, string, uint64) (client.Result,
		error) = (*client.Session).Retry
	_ func(*client.Session, context.Context, string, string, string) (client.Result,
		error) = (*client.Session).Write
	_ api.ErrorType = client.UnknownNode
	_ api.ErrorType = client.Unreachable
)
