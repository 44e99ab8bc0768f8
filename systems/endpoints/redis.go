package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/wire"
)

var redisProtocol = &protocol{name: "redis", passwordVariable: "REDISCLI_AUTH", open: openRedis,
	workloads: []string{"set", workload.Default, "log", "counter", "queue", "unique-ids"},
	vocabulary: vocabulary{
		aliases: map[string]string{"sslcacerts": "sslrootcert", "sslcertfile": "sslcert", "sslkeyfile": "sslkey"},
		switches: map[string]map[string]string{"ssl": onOff(sslVerifyFull, ""), "tls": onOff(sslVerifyFull, ""),
			"sslcertreqs": {"required": sslVerifyFull, "cert_required": sslVerifyFull, "none": sslRequire,
				"cert_none": sslRequire}},
		ignored: []string{"protocol", "timeout", "abortConnect", "decode_responses"},
	}}

// A redisSession works on the keys that begin with its namespace and a dash.
type redisSession struct {
	conn               redis.Conn
	namespace          string
	reader             bool
	hasRole, lacksRole bool // whether the command ROLE is known to work, or not to
}

func openRedis(ctx context.Context, p endpoint, l *line, namespace string) (session, error) {
	secure, err := tlsConfig(p)
	if err != nil {
		return nil, err
	}
	database := 0
	if p.Path != "" {
		if database, err = strconv.Atoi(p.Path); err != nil {
			return nil, errors.New("the path must be the number of a database")
		}
	}
	conn, err := redis.DialContext(ctx, "tcp", l.address, redis.DialContextFunc(l.dial), redis.DialUsername(p.User),
		redis.DialPassword(p.Password), redis.DialDatabase(database), redis.DialUseTLS(secure != nil),
		redis.DialTLSConfig(secure))
	if err != nil {
		return nil, err
	}
	return &redisSession{conn: conn, namespace: namespace, reader: p.Reader}, nil
}

func (s *redisSession) close() { _ = s.conn.Close() }

// call sends a command, and classifies its error.
func (s *redisSession) call(ctx context.Context, command string, arguments ...any) (any, error) {
	reply, err := redis.DoContext(s.conn, ctx, command, arguments...)
	if code, _ := classify(err); code == "MOVED" || code == "ASK" {
		return nil, fmt.Errorf("redirect: the server sent %w, and coup follows no redirect", err)
	} else if err != nil {
		return nil, classified(err)
	}
	return reply, nil
}

// info returns the fields of INFO.
func (s *redisSession) info(ctx context.Context, sections ...any) (map[string]string, error) {
	text, err := redis.String(s.call(ctx, "INFO", sections...))
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields, err
}

func (s *redisSession) status(ctx context.Context) (st status, err error) {
	info, err := s.info(ctx)
	if st.primary = info["role"] == "master"; info["run_id"] != "" {
		st.server = fmt.Sprintf("run ID %.8s", info["run_id"])
	}
	replicated := cmp.Or(info["total_net_repl_input_bytes"], "0") != "0" // then it was promoted, however young it is
	if uptime, err := time.ParseDuration(info["uptime_in_seconds"] + "s"); err == nil && !replicated {
		st.uptime = &uptime
	}
	most, _ := strconv.ParseInt(info["maxmemory"], 10, 64)
	used, _ := strconv.ParseInt(info["used_memory"], 10, 64)
	if most > 0 && most-used < minFreeMemory/2 {
		st.hazards = []hazard{lowMemory(most, used)}
	}
	return st, err
}

func lowMemory(most, used int64) hazard {
	return hazard{riskMemory, fmt.Sprintf("maxmemory is %d MiB, with %d in use, so coup's keys can make the server "+
		"refuse your writes", most>>20, used>>20)}
}

// minFreeMemory is the room below maxmemory that a run needs for its keys and the buffers of its clients, in bytes.
const minFreeMemory = 16 << 20

func (s *redisSession) survey(ctx context.Context) (v survey) {
	info, _ := s.info(ctx) // the settings are then reported as unreadable
	setting := func(name string) string {
		if value := info[strings.ReplaceAll(name, "-", "_")]; value != "" {
			return value
		}
		values, err := redis.StringMap(s.call(ctx, "CONFIG", "GET", name))
		if _, reported := values[name]; !reported {
			v.unreadable(name, cmp.Or(err, errors.New("the server does not report it")))
		}
		return values[name]
	}
	v.instance = info["run_id"]
	v.addLimit("maxclients, the max number of clients,", setting("maxclients"), info["connected_clients"])
	if events := setting("notify-keyspace-events"); strings.ContainsAny(events, "KE") {
		v.add("", "notify-keyspace-events is %q, so your subscribers may get events for coup's keys", events)
	}
	if info["role"] == "master" && !s.reader {
		_, err := s.call(ctx, "SCAN", 0, "MATCH", s.marker(), "COUNT", 1)
		v.requireRemoval("SCAN", err)
		v.requireRemoval("DEL", s.delete(ctx, s.namespace+"-absent"))
	}
	most, _ := strconv.ParseInt(setting("maxmemory"), 10, 64)
	if most <= 0 {
		return v
	}
	used, _ := strconv.ParseInt(info["used_memory"], 10, 64)
	if policy := setting("maxmemory-policy"); policy != "" && policy != "noeviction" {
		v.add(riskMemory, "maxmemory-policy is %s, with %d of %d MiB in use, so coup's keys can evict yours", policy,
			used>>20, most>>20)
	} else if most-used < minFreeMemory {
		v.hazards = append(v.hazards, lowMemory(most, used))
	}
	return v
}

// marker returns the key that shows that a server has the namespace.
func (s *redisSession) marker() string { return s.namespace + "-created" }

func (s *redisSession) create(ctx context.Context) error {
	reply, err := s.call(ctx, "SET", s.marker(), "by coup", "NX")
	if err == nil && reply == nil {
		return systems.Failed(fmt.Errorf("the key %s exists", s.marker()))
	}
	return err
}

func (s *redisSession) exists(ctx context.Context) (bool, error) {
	return redis.Bool(s.call(ctx, "EXISTS", s.marker()))
}

func (s *redisSession) remove(ctx context.Context) error {
	for cursor, found, marked := uint64(0), false, false; ; {
		var keys []string
		reply, err := redis.Values(s.call(ctx, "SCAN", cursor, "MATCH", s.namespace+"-*", "COUNT", 1000))
		if err == nil {
			_, err = redis.Scan(reply, &cursor, &keys)
		}
		found, marked = found || len(keys) > 0, marked || slices.Contains(keys, s.marker())
		if err == nil {
			err = s.delete(ctx, slices.DeleteFunc(keys, func(key string) bool {
				return key == s.marker() || !strings.HasPrefix(key, s.namespace+"-")
			})...)
		}
		switch {
		case err != nil:
			return err
		case cursor != 0:
		case !found:
			return errAbsent
		case marked:
			return s.delete(ctx, s.marker()) // last, so that another attempt still recognizes the server
		default:
			return nil
		}
	}
}

// delete sends one command for each key, because in cluster mode a command must stay within one slot.
func (s *redisSession) delete(ctx context.Context, keys ...string) (err error) {
	for i := 0; i < len(keys) && err == nil; i++ {
		if i < len(keys)-1 {
			err = s.conn.Send("DEL", keys[i])
		} else {
			_, err = s.call(ctx, "DEL", keys[i]) // it returns the first error of all
		}
	}
	return err
}

// redisCAS begins with a write that changes nothing, so that a replica refuses it instead of comparing an old value.
const redisCAS = `redis.call('persist', KEYS[1])
if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('set', KEYS[1], ARGV[2])
return 1`

func (s *redisSession) do(ctx context.Context, l load, op workload.Op) (history.Value, error) {
	if !strings.HasPrefix(op.Key, s.namespace+"-") {
		return nil, systems.Failed(fmt.Errorf("the key %q is outside of %s", op.Key, s.namespace))
	}
	if changes(op) { // a replica accepts writes if replica-read-only is off
		if err := s.requirePrimary(ctx); err != nil {
			return nil, err
		}
	}
	expected, written := systems.Strings(op)
	var reply any
	var err error
	switch {
	case op.F == history.Read && l.workload == "set":
		reply, err = s.read(ctx, "SMEMBERS", op.Key)
	case op.F == history.Read && l.workload == "log":
		reply, err = s.read(ctx, "LRANGE", op.Key, 0, -1)
	case op.F == history.Read:
		reply, err = s.read(ctx, "GET", op.Key)
	case op.F == history.Write:
		_, err = s.call(ctx, "SET", op.Key, written)
	case op.F == history.Delete:
		_, err = s.call(ctx, "DEL", op.Key)
	case op.F == history.CAS:
		var swapped bool
		if swapped, err = redis.Bool(s.call(ctx, "EVAL", redisCAS, 1, op.Key, expected, written)); err == nil && !swapped {
			err = systems.ErrMismatch
		}
	case op.F == history.Add && l.workload == "set":
		_, err = s.call(ctx, "SADD", op.Key, written)
	case op.F == history.Add:
		_, err = s.call(ctx, "INCRBY", op.Key, written)
	case op.F == history.Append || op.F == history.Enqueue:
		_, err = s.call(ctx, "RPUSH", op.Key, written)
	case op.F == history.Dequeue:
		reply, err = s.call(ctx, "LPOP", op.Key)
	case op.F == history.Generate:
		reply, err = s.call(ctx, "INCR", op.Key)
	default:
		err = systems.Failed(fmt.Errorf("unsupported operation %s", op.F))
	}
	if reply == nil && op.F == history.Read && l.workload == "counter" {
		reply = int64(0)
	}
	return redisValue(reply), err
}

// requirePrimary returns a harmless error unless the server is a primary. Some services lack ROLE, or do not permit it.
func (s *redisSession) requirePrimary(ctx context.Context) (err error) {
	var primary bool
	if !s.lacksRole {
		var role []any
		role, err = redis.Values(s.call(ctx, "ROLE"))
		code, class := classify(err)
		primary, s.hasRole, s.lacksRole = isMaster(role), err == nil, code == "ERR" || class == wire.Unsupported
	}
	if s.lacksRole {
		var info map[string]string
		info, err = s.info(ctx, "replication")
		primary = info["role"] == "master"
	}
	if err != nil || !primary {
		return systems.Failed(cmp.Or(err, errReplica))
	}
	return nil
}

// read sends a read, at a writer together with a query of the server's role.
func (s *redisSession) read(ctx context.Context, command string, arguments ...any) (any, error) {
	if s.reader {
		return s.call(ctx, command, arguments...)
	}
	if !s.hasRole {
		if err := s.requirePrimary(ctx); err != nil {
			return nil, err
		}
	}
	if s.lacksRole {
		reply, err := s.call(ctx, command, arguments...)
		if err != nil {
			return nil, err
		}
		return reply, s.requirePrimary(ctx)
	}
	if err := errors.Join(s.conn.Send("MULTI"), s.conn.Send("ROLE"), s.conn.Send(command, arguments...)); err != nil {
		return nil, err
	}
	var role []any
	var reply any
	replies, err := redis.Values(s.call(ctx, "EXEC"))
	for _, reply := range replies {
		if failed, is := reply.(redis.Error); is {
			return nil, classified(failed)
		}
	}
	if err == nil {
		_, err = redis.Scan(replies, &role, &reply)
	}
	if err != nil {
		return nil, err
	}
	if !isMaster(role) {
		return nil, systems.Failed(errReplica)
	}
	return reply, nil
}

// isMaster interprets the response to ROLE.
func isMaster(role []any) bool { return len(role) > 0 && fmt.Sprintf("%s", role[0]) == "master" }

func redisValue(reply any) history.Value {
	switch reply := reply.(type) {
	case int64:
		return history.Int(reply)
	case []byte:
		return number(string(reply))
	case []any:
		elements := make([]history.Value, len(reply))
		for i, element := range reply {
			elements[i] = redisValue(element)
		}
		return history.ListOf(elements...)
	}
	return nil
}

// number returns the number that a server has stored as text, or workload.Corrupt.
func number(text string) history.Value {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return workload.Corrupt
	}
	return history.Int(n)
}
