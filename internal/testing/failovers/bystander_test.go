//go:build linux

package failovers

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A shared system has a primary, a replica, and a bystander with data of its own. All fields but urls are scripts.
type shared struct {
	urls       string
	write      string // adds $i at the primary, with a new connection
	count      string // prints how many of those the replica has
	switchOver string // swaps the roles without a loss; afterward, the file switched exists
	leftovers  string // prints coup's schemas or keys at the primary
}

// checkBystander runs coup through a failover, then kills another run and cleans up. The bystander pauses only while
// the roles are swapped, so it must see no error at all.
func (s site) checkBystander(system shared, flags ...string) {
	s.write("step.sh", system.write+"\n"+system.count)
	s.write("switch.sh", "[ ! -e switched ]\n"+system.switchOver+"\ntouch switched; seq 100000")
	s.write("switch.toml", `[fault.failover]
begin = ["flock", "-o", "lock", "sh", "-e", "switch.sh"]
proof = ["sh", "-c", "seq 2000; ls switched || true"] # as long as the output of a cloud's command
timeout = "1m"`)
	s.serve("sh", "-c", `touch written; for i in $(seq 2000); do [ ! -e stop ] || break
i=$i flock lock sh -e step.sh >/dev/null 2>>errors || echo "step $i" >>errors; echo >>written; sleep 0.3; done
touch stopped`)
	steps := func() int { n, _ := strconv.Atoi(s.sh("touch written; wc -l <written")); return n }
	goesOn := func() { s.await(fmt.Sprintf("[ $(wc -l <written) -gt %d ]", steps()+2)) }
	run := slices.Concat([]string{"run", "--endpoints", system.urls}, light, flags)

	s.coup(0, append(run, "--faults-file", "switch.toml", "--duration", "12s", "--interval", "12s")...)
	require.Len(s, s.changes(), 1)
	require.Empty(s, s.sh(system.leftovers))

	require.NoError(s, os.RemoveAll(s.path("results")))
	killed := s.start(append(run, "--duration", "10m")...)
	s.await(`grep -q '"ok"' results/runs/latest/history.jsonl`)
	require.NoError(s, killed.Process.Kill())
	killed.wait()
	goesOn()
	require.NotEmpty(s, s.sh(system.leftovers))
	s.coup(0, "clean", "--endpoints", system.urls)
	require.Empty(s, s.sh(system.leftovers))
	goesOn()

	s.await("touch stop; [ -e stopped ]")
	require.Empty(s, s.sh("cat errors"))
	s.await(fmt.Sprintf(`[ "$(%s)" = %d ]`, system.count, steps()))
}

// roles returns a script that sets $a to the primary's port, and $b to the replica's.
func roles(a, b string) string {
	return fmt.Sprintf("a=%s b=%s; [ ! -e switched ] || a=%[2]s b=%[1]s; ", a, b)
}

// refuses requires that a run and doctor both name a setting.
func (s site) refuses(urls, setting string) {
	s.Helper()
	for _, command := range []string{"run", "doctor"} {
		require.Contains(s, strings.Join(strings.Fields(s.coup(255, command, "--endpoints", urls)), " "), setting)
	}
}

// Catches harm through the user's objects that react to coup's tables, or depend on them.
func TestPostgreSQLObjectsOfOthers(t *testing.T) {
	p := newPair(t, false)
	p.script(`sql $primary 'create schema coup_0123456789ab authorization app; create table coup_0123456789ab.t (n int);
create view mine as table coup_0123456789ab.t'
sql $primary 'create procedure helper() language plpgsql as $$begin alter publication p add table t; end$$;
create function publish() returns event_trigger language plpgsql as $$begin call helper(); end$$;
create event trigger publish on table_rewrite execute function publish()'
sql $primary 'alter system set max_slot_wal_keep_size = 1000'; sql $primary 'select pg_reload_conf()'
sql $primary "select pg_create_physical_replication_slot('idle', true)"`)
	p.refuses(p.both(), "--accept-risk publication")
	p.refuses(p.both(), "--accept-risk slot-limit")
	p.coup(255, "clean", "--endpoints", p.url(p.primary), "--leftover", "coup_0123456789ab")
	p.script(`sql $primary 'drop view mine; create table mine (saved coup_0123456789ab.t)'`)
	p.coup(255, "clean", "--endpoints", p.url(p.primary), "--leftover", "coup_0123456789ab")
	p.script(`sql $primary 'select saved from mine'`)
}

// Catches a run that keeps writing to a publication that was created after its start.
func TestPostgreSQLLatePublication(t *testing.T) {
	p := newPair(t, false)
	run := p.start(append([]string{"run", "--endpoints", p.url(p.primary), "--duration", "30s"}, light...)...)
	p.script(`for i in $(seq 300); do
	[ -z "$(sql $primary "select 1 from pg_namespace where nspname like 'coup\_%'")" ] || break; sleep 0.1
done
sql $primary 'create publication everything for all tables'`)
	code, output := run.wait()
	require.NotZero(t, code)
	require.Contains(t, output, "--accept-risk")
}

func TestPostgreSQLBystander(t *testing.T) {
	p := newPair(t, false)
	p.script(`sql $primary 'create table orders (id int primary key); create publication everything for all tables'`)
	p.refuses(p.both(), "--accept-risk publication")
	p.coup(0, "doctor", "--endpoints", p.both(), "--accept-risk", "publication")
	p.script(`sql $primary 'drop publication everything; alter user app connection limit 4'`)
	p.refuses(p.both(), "CONNECTION LIMIT of the role")
	p.script(`sql $primary 'alter user app connection limit 15; grant all on orders to app'`)
	t.Setenv("PGPASSWORD", password)
	at := ". ./env.sh; " + roles(p.primary, p.standby)
	const asApp = "psql -XAtq -v ON_ERROR_STOP=1 -h 127.0.0.1 -U app -p "
	p.checkBystander(shared{urls: p.both(), write: at + asApp + `$a -c "insert into orders values ($i)"`,
		count: at + asApp + "$b -c 'select count(*) from orders'",
		// First, commits wait for a standby that does not exist, and must not use up the role's connections.
		switchOver: at + `sql $a "alter system set synchronous_standby_names = 'away'"; sql $a 'select pg_reload_conf()'
sleep 6; ` + asApp + `$a -c 'select 1' 2>>errors
sql $a 'alter system reset all'; sql $a 'select pg_reload_conf()'
sql $a "alter system set primary_conninfo = 'host=127.0.0.1 port=$b user=postgres'"
$as pg_ctl -s -D pg/primary stop; $as pg_ctl -s -D pg/standby promote; $as touch pg/primary/standby.signal
$as pg_ctl -s -D pg/primary -l pg/primary.log -o "-p $a" start`,
		leftovers: at + `sql $a "select nspname from pg_namespace where nspname ~ '^coup_0*[^0]'"`})
}

func TestMariaDBBystander(t *testing.T) {
	s := newMariaDBSite(t)
	a, b, c := s.freePort(), s.freePort(), s.freePort()
	logged := []string{"--log-bin=binlog", "--log-slave-updates", "--max-connections=20"}
	primary, replica := s.mariaDB(a, logged...), s.mariaDB(b, logged...)
	filtered := s.mariaDB(c, "--read-only", "--replicate-do-db=app")
	follow := func(port string) string {
		return `"change master to master_host = '127.0.0.1', master_port = ` + port +
			`, master_user = 'root', master_use_gtid = current_pos; start slave"` + "\n"
	}
	s.sh(replica + follow(a) + filtered + follow(a) + primary + "'use app; create table orders (id int primary key)'")
	s.await(replica + "'select * from app.orders'")
	url := func(port string) string { return "mysql://app:" + encodedPassword + "@127.0.0.1:" + port + "/app" }
	s.refuses(url(a)+","+url(b), "--accept-risk writable-replica")
	s.refuses(url(a)+","+url(c), "replicate_do_db")
	s.sh(replica + "'set global read_only = 1'; " + primary + "'revoke super, read_only admin on *.* from app@localhost'")
	at := roles(a, b) + "sql='mariadb --no-defaults -u root -D app -N -S'; "
	s.checkBystander(shared{urls: url(a) + "," + url(b), write: at + `$sql $a.sock -e "insert into orders values ($i)"`,
		count: at + "$sql $b.sock -e 'select count(*) from orders'",
		switchOver: `last=$(` + primary + `'set global read_only = 1; select @@gtid_binlog_pos')
` + replica + `"select master_gtid_wait('$last', 30); stop slave; reset slave all; set global read_only = 0"
` + primary + follow(b),
		leftovers: at + `$sql $a.sock -e "show databases like 'coup%'"`})
	// coup could not see the filter of this replica, and must not have stopped it either.
	s.await(`[ "$(` + filtered + `'select count(*) from app.orders')" = "$(wc -l <written)" ]`)
}

func TestRedisBystander(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	a, b := s.freePort(), s.freePort()
	primary := s.redis("127.0.0.1", a, "--maxclients", "18", "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	s.await(s.redis("127.0.0.1", b, "--maxclients", "18", "--replicaof", "127.0.0.1", a) + inSync)
	urls := "redis://127.0.0.1:" + a + ",redis://127.0.0.1:" + b
	s.refuses(urls, "maxmemory-policy is allkeys-lru")
	s.sh(primary + "config set maxmemory-policy noeviction")
	at := roles(a, b) + "redis-cli -e -h 127.0.0.1 -p "
	s.checkBystander(shared{urls: urls, write: at + "$a sadd orders $i", count: at + "$b scard orders",
		switchOver: primary + "failover; for _ in $(seq 300); do " + primary + inSync + " && break; sleep 0.1; done",
		leftovers:  at + "$a keys 'coup_*'"})
}

// Catches keys that remain because they are in different slots.
func TestRedisInClusterMode(t *testing.T) {
	s := newSite(t, "redis-server", "redis-cli")
	port := s.freePort()
	cli := s.redis("127.0.0.1", port, "--cluster-enabled", "yes", "--cluster-port", s.freePort())
	s.sh(cli + "cluster addslotsrange 0 16383")
	s.await(cli + "set theirs 1")
	s.eachWorkload("redis://127.0.0.1:"+port, "set")
	require.Equal(t, "theirs", s.sh(cli+"keys '*'"))
}

// Catches a server that has lost all of coup's tables, and is only called unavailable.
func TestPostgreSQLWithoutItsData(t *testing.T) {
	p := newPair(t, false)
	p.write("lose.toml", `[fault.lose]
begin = ["sh", "-ec", '. ./env.sh; sql $primary "alter schema $COUP_NAMESPACE rename to x$COUP_NAMESPACE"; echo >>lost']
proof = ["sh", "-c", "touch lost; wc -l <lost"]`)
	for _, name := range []string{"set", "queue", "sql"} {
		p.coup(1, append([]string{"run", "--endpoints", p.url(p.primary), "--faults-file", "lose.toml", "--workload", name,
			"--duration", "6s", "--stop-at-violation"}, light...)...)
	}
}
