package main

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"coup/internal/plaintext"
	"coup/raftnode/access"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/raftnode/wire"
)

// given holds the flags that are used as settings without conversion.
type given struct {
	data                                string
	listenHTTP, listenBus, listenGossip string
	tick, requestTimeout, slowRequest   time.Duration
	raft                                raft.Config
	loseUnsynced, failpoints            bool
	remoteFaults                        bool
	bootstrap, join, secure, insecure   bool
	maxSessions, diskReserve            uint64
	actionLog                           string   // file; empty for none
	pprof                               string   // address; empty for none
	clientHosts                         []string // host names of this node, in addition to those in the configuration
}

// flags holds the unvalidated command line.
type flags struct {
	given
	id, peers, advertise      string
	seed, logLevel, logFormat string

	readOnly                              bool
	upstreams                             string
	gossipKeyFile, tlsCert, tlsKey, tlsCA string

	clientTLSCert, clientTLSKey, clientTLSCA string
	accessFile                               string

	atMaxLeaderTicks            string
	snapshotChunkBytes          int
	snapshotEvery, snapshotKeep uint64
}

// settings holds a node's validated startup settings.
type settings struct {
	given
	id      raft.NodeID
	peers   map[raft.NodeID]peer
	self    peer // where peers and clients reach this node
	listens ports
	seed    uint64

	upstreams []raft.NodeID // set only for a read-only peer
	gossipKey []byte        // nil for none
	tls       *tls.Config   // for the bus; nil disables TLS
	clientTLS *tls.Config   // for clients; nil disables TLS
	access    *access.File  // nil gives every client full access
	snapshots replica.Snapshots
	log       *slog.Logger
}

func (f *flags) register(s *pflag.FlagSet) {
	s.String(configFlag, "", "TOML file with settings, whose keys are the names of these flags")
	s.StringVar(&f.id, "id", "", "this node's name, which is fixed for the lifetime of the cluster")
	s.StringVar(&f.peers, "peers", "",
		"addresses of cluster nodes, as ID=HOST[:BUS[/HTTP[/GOSSIP]]],...; with --bootstrap, the initial members")
	s.BoolVar(&f.bootstrap, "bootstrap", false,
		"if the data directory is empty, create a cluster with the other --peers; use only for the cluster's first start")
	s.BoolVar(&f.join, "join", false, "if the data directory is empty, wait to be added to the cluster of --peers")
	s.BoolVar(&f.readOnly, "read-only", false, "with --join: run as a read-only peer, which replicates from followers")
	s.StringVar(&f.upstreams, "upstreams", "", "with --read-only: nodes to try first as upstreams, as ID,... (default: all of --peers)")
	s.StringVar(&f.data, "data", "", "directory for the log and the hard state; created if missing")
	s.StringVar(&f.advertise, "advertise", "", "host at which peers reach this node (default: its host in --peers)")
	s.StringVar(&f.listenHTTP, "listen-http", ":4100",
		"listen address for the client API (HTTP with JSON, and gRPC); without a host, the advertised one")
	s.StringVar(&f.listenBus, "listen-bus", ":4200",
		"listen address for the message bus between peers; without a host, the advertised one")
	s.StringVar(&f.listenGossip, "listen-gossip", ":4300",
		"listen address for gossip between peers (TCP and UDP); without a host, the advertised one")
	s.DurationVar(&f.tick, "tick", server.DefaultTick, "duration of one tick of the replica's clock")
	s.IntVar(&f.raft.ElectionTicks, "election-ticks", raft.DefaultElectionTicks,
		"election timeout: a follower starts an election after N to 2N-1 ticks without hearing from a leader")
	s.IntVar(&f.raft.HeartbeatTicks, "heartbeat-ticks", 3,
		"ticks between a leader's heartbeats; an idle leader uses half of --election-ticks if that is longer")
	s.DurationVar(&f.requestTimeout, "request-timeout", 4*time.Second, "how long a client's request may wait")
	s.DurationVar(&f.slowRequest, "slow-request", time.Second,
		"log client requests that take this long, even if they succeed")
	s.IntVar(&f.raft.MaxLeaderTicks, "max-leader-ticks", 0, "a leader steps down after N ticks; 0: no limit")
	s.StringVar(&f.atMaxLeaderTicks, "at-max-leader-ticks", "step-down",
		"action at --max-leader-ticks: step-down, or exit (with code 4, so that the node can be restarted)")
	s.IntVar(&f.raft.LeaseDrift, "lease-drift", 0,
		"maximum difference between clock rates in percent, 1 to 50, which enables lease reads; must match on all nodes; 0 disables lease reads")
	s.IntVar(&f.raft.MaxMessageBytes, "max-append-bytes", 256<<10,
		"maximum bytes of data in one append to a peer, unless a single entry is larger")
	s.IntVar(&f.raft.PromotionLag, "promotion-lag", 64, "maximum number of entries by which a learner may lag and still be promoted")
	s.Uint64Var(&f.snapshotEvery, "snapshot-every", 10_000,
		"take a snapshot and truncate the log after this many entries, once they also total the size of the previous snapshot; 0 takes snapshots only on request")
	s.Uint64Var(&f.snapshotKeep, "snapshot-keep", 1_000,
		"number of entries before a snapshot to keep in the log for peers that lag slightly")
	s.IntVar(&f.snapshotChunkBytes, "snapshot-chunk-bytes", 256<<10,
		"approximate maximum size of the chunks in which snapshots are written and sent; the first chunks are 32 KiB")
	s.Uint64Var(&f.maxSessions, "max-sessions", replica.DefaultMaxSessions,
		"maximum number of open sessions; further ones are rejected as overloaded; the leader's value applies")
	s.Uint64Var(&f.diskReserve, "disk-reserve", 256<<20,
		"bytes of disk space to keep free, capped at a tenth of the disk; below this, writes are rejected as disk_full; 0 disables the reserve")
	s.StringVar(&f.gossipKeyFile, "gossip-key-file", "",
		"file with the gossip encryption key: 16, 24 or 32 bytes in base64; must match on all nodes")
	s.StringVar(&f.tlsCert, "tls-cert", "",
		"PEM file with this node's certificate, whose DNS name must be --id; enables TLS on the bus")
	s.StringVar(&f.tlsKey, "tls-key", "", "PEM file with the certificate's private key")
	s.StringVar(&f.tlsCA, "tls-ca", "", "PEM file with the CA certificate that signs all node certificates")
	s.StringVar(&f.clientTLSCert, "client-tls-cert", "",
		"PEM file with the certificate presented to gRPC clients, whose DNS name must be --id; enables TLS for their streams and rejects plaintext ones")
	s.StringVar(&f.clientTLSKey, "client-tls-key", "", "PEM file with the certificate's private key")
	s.StringVar(&f.clientTLSCA, "client-tls-ca", "", "PEM file with the CA certificate that signs client certificates")
	s.StringVar(&f.accessFile, "access-file", "",
		"TOML file that assigns clients the role read, write or admin, by certificate or token (default: any client with a certificate has full access)")
	s.StringSliceVar(&f.clientHosts, "client-hosts", nil,
		"host names that clients may use without TLS, in addition to this node's address, localhost and the hosts in --peers; requests for other names are treated as coming from untrusted web pages")
	s.BoolVar(&f.secure, "secure", false,
		"allow no unprotected connections; requires --gossip-key-file and --tls-*, which also apply to clients unless --client-tls-* are set")
	s.BoolVar(&f.insecure, "insecure", false,
		"without --secure: listen beyond loopback, although anyone who reaches the node then has full access")
	s.StringVar(&f.seed, "seed", "", "random seed for elections (default: chosen by the system)")
	s.StringVar(&f.logLevel, "log-level", "info", "debug, info, warn or error")
	s.StringVar(&f.logFormat, "log-format", "text", "text or json")
	s.StringVar(&f.actionLog, "action-log", "",
		"file to which the node appends all its actions, one JSON object per line (default: none)")
	s.StringVar(&f.pprof, "pprof", "",
		"listen address for Go's profiler, such as :6060; without a host, loopback (default: none)")
	s.BoolVar(&f.loseUnsynced, "unsafe-lose-unsynced", false,
		"for tests: keep unsynced writes in memory, so that they are lost when the process dies")
	s.BoolVar(&f.failpoints, "unsafe-fault-seams", false,
		"for tests: implies --unsafe-lose-unsynced, and lets HTTP clients on this machine inject disk, clock and message faults at /faults")
	s.BoolVar(&f.remoteFaults, "unsafe-remote-faults", false,
		"for tests in an isolated network, such as that of containers: serve /faults to clients at other addresses too")
}

// settings validates the flags. Each error is one line, and names the flag.
func (f *flags) settings() (settings, error) {
	s := settings{given: f.given, id: raft.NodeID(f.id)}
	if err := wire.CheckNodeID(f.id); err != nil {
		return s, fmt.Errorf("--id: %w", err)
	}
	var own ports
	for _, l := range []struct {
		flag, address string
		port          *int
	}{
		{"listen-http", f.listenHTTP, &own.http},
		{"listen-bus", f.listenBus, &own.bus},
		{"listen-gossip", f.listenGossip, &own.gossip},
	} {
		_, port, err := net.SplitHostPort(l.address)
		if err == nil {
			*l.port, err = parsePort(port)
		}
		if err != nil {
			return s, fmt.Errorf("--%s: %w", l.flag, err)
		}
	}
	if f.pprof != "" {
		if _, _, err := net.SplitHostPort(f.pprof); err != nil {
			return s, fmt.Errorf("--pprof: %w", err)
		}
	}
	if err := f.place(&s, own); err != nil {
		return s, err
	}
	s.bind()
	switch {
	case f.data == "":
		return s, errors.New("--data is required: give the node's data directory")
	case f.tick < time.Millisecond || f.tick%time.Millisecond != 0:
		return s, errors.New("--tick: must be a whole number of milliseconds, at least 1ms, because session timeouts use that unit")
	case f.raft.HeartbeatTicks < 1:
		return s, errors.New("--heartbeat-ticks: must be at least 1")
	case f.raft.ElectionTicks <= f.raft.HeartbeatTicks:
		return s, errors.New("--election-ticks: must exceed --heartbeat-ticks")
	case f.requestTimeout <= 0:
		return s, errors.New("--request-timeout: must be positive")
	case f.slowRequest <= 0:
		return s, errors.New("--slow-request: must be positive")
	}
	if err := f.settleLeadership(&s); err != nil {
		return s, err
	}
	if err := f.replicate(&s); err != nil {
		return s, err
	}
	var err error
	if s.log, err = f.logger(); err != nil {
		return s, err
	}
	if err := f.protect(&s); err != nil {
		return s, err
	}
	if err := s.checkExposure(); err != nil {
		return s, err
	}
	if s.seed, err = parseSeed(f.seed); err != nil {
		return s, err
	}
	// Mix in the node ID, so that nodes with the same seed do not campaign simultaneously.
	name := fnv.New64a()
	name.Write([]byte(f.id))
	s.seed ^= name.Sum64()
	if f.accessFile == "" {
		return s, nil
	}
	if s.clientTLS == nil {
		return s, errors.New(
			"--access-file: requires --secure or --client-tls-*, because clients cannot authenticate without TLS")
	}
	if s.access, err = access.Open(f.accessFile, s.log); err != nil {
		return s, fmt.Errorf("--access-file: %w", err)
	}
	return s, nil
}

// place validates the addresses of this node and its peers, and the startup mode.
func (f *flags) place(s *settings, own ports) (err error) {
	if f.peers == "" {
		return errors.New("--peers is required: list nodes of the cluster; with --bootstrap, list all initial members, including this node")
	}
	if s.peers, err = parsePeers(f.peers, own); err != nil {
		return fmt.Errorf("--peers: %w", err)
	}
	var named bool
	s.self, named = s.peers[s.id]
	switch {
	case f.bootstrap && f.join:
		return errors.New("--join: cannot be combined with --bootstrap; a node either creates a cluster or joins one")
	case f.bootstrap && !named:
		return fmt.Errorf("--peers: this node, %s, is not among the initial members", s.id)
	case f.readOnly && !f.join:
		return errors.New("--read-only: requires --join")
	case f.upstreams != "" && !f.readOnly:
		return errors.New("--upstreams: requires --read-only")
	case !named && f.advertise == "":
		return fmt.Errorf("--advertise: give the host at which peers reach this node, because %s is not in --peers", s.id)
	}
	if !named {
		s.self = peer{ports: own}
	}
	if f.advertise != "" {
		if s.self.host, err = parseHost(f.advertise); err != nil {
			return fmt.Errorf("--advertise: %w", err)
		}
	}
	s.listens = own
	if f.readOnly {
		return f.settleUpstreams(s)
	}
	return nil
}

// settleUpstreams determines a read-only peer's upstreams.
func (f *flags) settleUpstreams(s *settings) error {
	for _, id := range slices.Sorted(maps.Keys(s.peers)) {
		if id != s.id && f.upstreams == "" {
			s.upstreams = append(s.upstreams, id)
		}
	}
	if f.upstreams != "" {
		for id := range strings.SplitSeq(f.upstreams, ",") {
			id = strings.TrimSpace(id)
			if err := wire.CheckNodeID(id); err != nil {
				return fmt.Errorf("--upstreams: %w", err)
			}
			if raft.NodeID(id) == s.id {
				return errors.New("--upstreams: a node cannot be its own upstream")
			}
			s.upstreams = append(s.upstreams, raft.NodeID(id))
		}
	}
	if len(s.upstreams) == 0 {
		return errors.New("--upstreams: name at least one node to replicate from")
	}
	return nil
}

// snapshotGraces is how many more times --max-leader-ticks a leader may take to finish sending a snapshot.
const snapshotGraces = 10

// settleLeadership validates the leadership limit and the lease settings.
func (f *flags) settleLeadership(s *settings) error {
	switch {
	case f.raft.MaxLeaderTicks < 0:
		return errors.New("--max-leader-ticks: must not be negative")
	case f.raft.MaxLeaderTicks > 0 && f.raft.MaxLeaderTicks <= f.raft.ElectionTicks:
		return errors.New("--max-leader-ticks: must exceed --election-ticks")
	case f.raft.LeaseDrift < 0 || f.raft.LeaseDrift > 50:
		return errors.New("--lease-drift: must be from 0 to 50")
	}
	s.raft.SnapshotGraceTicks = snapshotGraces * f.raft.MaxLeaderTicks
	switch f.atMaxLeaderTicks {
	case "step-down":
		s.raft.AtMaxLeaderTicks = raft.StepDown
	case "exit":
		s.raft.AtMaxLeaderTicks = raft.Exit
	default:
		return fmt.Errorf("--at-max-leader-ticks: %q is not step-down or exit", f.atMaxLeaderTicks)
	}
	return nil
}

const (
	// minChunkBytes is the smallest allowed snapshot chunk size. Each chunk costs a round trip.
	minChunkBytes = 64
	// maxChunkBytes ensures that a chunk fits into a bus message.
	maxChunkBytes = 8 << 20
	// maxAppendBytes does the same for an append's entries. A busy peer holds all appends in flight in memory.
	maxAppendBytes = 1 << 20
)

// replicate validates the replication and snapshot settings.
func (f *flags) replicate(s *settings) error {
	switch {
	case f.raft.PromotionLag < 1:
		return errors.New("--promotion-lag: must be at least 1")
	case f.raft.MaxMessageBytes < 1 || f.raft.MaxMessageBytes > maxAppendBytes:
		return fmt.Errorf("--max-append-bytes: must be from 1 to %d", maxAppendBytes)
	case f.snapshotChunkBytes < minChunkBytes || f.snapshotChunkBytes > maxChunkBytes:
		return fmt.Errorf("--snapshot-chunk-bytes: must be from %d to %d", minChunkBytes, maxChunkBytes)
	}
	if f.maxSessions < 1 {
		return errors.New("--max-sessions: must be at least 1")
	}
	s.snapshots = replica.Snapshots{Amortized: true, Every: f.snapshotEvery, Keep: f.snapshotKeep,
		ChunkBytes: f.snapshotChunkBytes}
	return nil
}

// protect reads keys and certificates.
func (f *flags) protect(s *settings) (err error) {
	if f.gossipKeyFile != "" {
		text, err := plaintext.ReadBytes(f.gossipKeyFile)
		if err != nil {
			return fmt.Errorf("--gossip-key-file: %w", err)
		}
		s.gossipKey, err = base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
		if n := len(s.gossipKey); err != nil || n != 16 && n != 24 && n != 32 {
			return errors.New("--gossip-key-file: must contain 16, 24 or 32 bytes in base64")
		}
	}
	if s.tls, err = secured("tls", f.tlsCert, f.tlsKey, f.tlsCA, s.log); err != nil {
		return err
	}
	if s.clientTLS, err = secured("client-tls", f.clientTLSCert, f.clientTLSKey, f.clientTLSCA, s.log); err != nil {
		return err
	}
	if f.secure && s.clientTLS == nil {
		s.clientTLS = s.tls
	}
	if f.accessFile != "" && s.clientTLS != nil {
		s.clientTLS = s.clientTLS.Clone()
		s.clientTLS.ClientAuth = tls.VerifyClientCertIfGiven // clients may use a token instead
	}
	if !f.secure {
		return nil
	}
	switch {
	case s.tls == nil:
		return errors.New("--secure: requires --tls-cert, --tls-key and --tls-ca")
	case s.gossipKey == nil:
		return errors.New("--secure: it needs --gossip-key-file")
	case s.pprof != "" && !isLoopback(s.pprof):
		return errors.New("--secure: --pprof must listen on a loopback address")
	case f.failpoints:
		return errors.New("--secure: cannot be combined with --unsafe-fault-seams, which has no access control")
	}
	return nil
}

// secured loads the certificate, key and authority named by the three flags with the prefix flags. It returns nil if
// none of them is set.
func secured(flags, cert, key, ca string, log *slog.Logger) (*tls.Config, error) {
	switch {
	case cert == "" && key == "" && ca == "":
		return nil, nil
	case cert == "" || key == "" || ca == "":
		return nil, fmt.Errorf("--%[1]s-cert, --%[1]s-key, --%[1]s-ca: give all three or none", flags)
	}
	c, err := bus.MutualTLS(cert, key, ca, log)
	if err != nil {
		return nil, fmt.Errorf("--%[1]s-cert, --%[1]s-key, --%[1]s-ca: %[2]w", flags, err)
	}
	return c, nil
}

func parseSeed(text string) (uint64, error) {
	if text == "" {
		return random(), nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("--seed: %q is not a number from 0 to 2^64-1", text)
	}
	return seed, nil
}

func random() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])
}

func (f *flags) logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.logLevel)); err != nil {
		return nil, fmt.Errorf("--log-level: %q is not debug, info, warn or error", f.logLevel)
	}
	options := &slog.HandlerOptions{Level: level}
	switch f.logFormat {
	case "text":
		return slog.New(slog.NewTextHandler(os.Stderr, options)).With("node", f.id), nil
	case "json":
		return slog.New(slog.NewJSONHandler(os.Stderr, options)).With("node", f.id), nil
	}
	return nil, fmt.Errorf("--log-format: %q is not text or json", f.logFormat)
}
