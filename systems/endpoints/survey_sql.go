package endpoints

import (
	"cmp"
	"context"
	"database/sql"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// records returns the rows of the first query that works, by the lowercase names of their columns. If none does, it
// warns that the setting cannot be read.
func (s *sqlSession) records(ctx context.Context, v *survey, setting string, queries ...string) []map[string]string {
	var first error
	for _, query := range queries {
		all, err := s.queryRecords(ctx, query)
		if err == nil {
			return all
		}
		first = cmp.Or(first, err)
	}
	v.unreadable(setting, first)
	return nil
}

func (s *sqlSession) queryRecords(ctx context.Context, query string) (all []map[string]string, err error) {
	rows, err := s.conn.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	for err == nil && rows.Next() {
		values, record := make([]any, len(names)), map[string]string{}
		for i := range values {
			values[i] = new(sql.NullString)
		}
		err = rows.Scan(values...)
		for i, name := range names {
			record[strings.ToLower(name)] = values[i].(*sql.NullString).String
		}
		all = append(all, record)
	}
	return all, cmp.Or(err, rows.Err())
}

// addLimit adds a limit, unless it is not a positive number. used includes the survey's own session.
func (v *survey) addLimit(name, most, used string) {
	if n, _ := strconv.Atoi(most); n > 0 {
		sessions, _ := strconv.Atoi(used)
		v.limits = append(v.limits, limit{name, n, max(0, sessions-1)})
	}
}

// A hazardQuery finds the names of one kind of object that reacts to coup's tables.
type hazardQuery struct{ risk, catalog, name, condition, text string }

func (s *sqlSession) findHazards(ctx context.Context, queries []hazardQuery) (v survey) {
	for _, h := range queries {
		for _, r := range s.records(ctx, &v, h.catalog, "select "+h.name+" from "+h.catalog+" where "+h.condition) {
			v.add(h.risk, h.text, r[h.name])
		}
	}
	return v
}

// watchInterval is how often the status requests of a session look for new hazards.
const watchInterval = 2 * time.Second

// watch returns the hazards that end a run, or nil if it is too early to look again.
func (s *sqlSession) watch(ctx context.Context) []hazard {
	if time.Since(s.watchedAt) < watchInterval {
		return nil
	}
	s.watchedAt = time.Now()
	return slices.DeleteFunc(s.findHazards(ctx, s.watched).hazards, func(h hazard) bool { return h.risk == "" })
}

// postgreSQLConsumers finds what would receive coup's changes.
var postgreSQLConsumers = []hazardQuery{
	{riskPublication, "pg_publication", "pubname", "puballtables", "the publication %q is FOR ALL TABLES. It would " +
		"include coup's tables, and a subscriber that lacks them stops replicating for good"},
	{riskSlot, "pg_replication_slots", "slot_name",
		"database = current_database() and plugin not in ('pgoutput', 'pglogical_output', 'pglogical')",
		"the logical replication slot %q uses no publication, so its consumer would get the changes to coup's tables"},
}

// publishingFunctions finds the functions that alter a publication, and their direct and indirect callers.
const publishingFunctions = `with recursive f as (
	select oid, proname from pg_proc where prosrc ~* 'alter\s+publication|replication_set_add'
	union select p.oid, p.proname from pg_proc p join f
		on strpos(lower(translate(p.prosrc, ' "', '')), lower(f.proname) || '(') > 0) select oid from f`

// postgreSQLHazards finds the other objects.
var postgreSQLHazards = []hazardQuery{
	{riskPublication, "pg_event_trigger", "evtname", "evtenabled <> 'D' and evtfoid in (" + publishingFunctions + ")",
		"the event trigger %q changes a publication. It may " +
			"add coup's tables, and a subscriber that lacks them stops replicating for good"},
	{riskSlotLimit, "pg_replication_slots", "slot_name",
		"not active and restart_lsn is not null and current_setting('max_slot_wal_keep_size', true) <> '-1'",
		"the replication slot %q is inactive, and is lost if this run's WAL exceeds max_slot_wal_keep_size"},
	{"", "pg_replication_slots", "slot_name", "not active and restart_lsn is not null",
		"the replication slot %q is inactive, so the server keeps the WAL that this run writes"},
	{"", "pg_event_trigger", "evtname", "evtenabled <> 'D'", "the event trigger %q may run when coup changes its schema"},
}

// postgreSQLLimits keeps even a superuser out of the reserved connections, which failover tools need.
const postgreSQLLimits = `select 'max_connections without the reserved ones' as name,
	(select sum(case name when 'max_connections' then 1 else -1 end * setting::int) from pg_settings
		where name = 'max_connections' or name like '%reserved_connections') as most,
	(select count(*) from pg_stat_activity where datname is not null) as used
union all select 'the CONNECTION LIMIT of the role', rolconnlimit,
	(select count(*) from pg_stat_activity where usename = session_user)
	from pg_roles where rolname = session_user and not rolsuper
union all select 'the CONNECTION LIMIT of the database', datconnlimit,
	(select count(*) from pg_stat_activity where datname = current_database())
	from pg_database where datname = current_database()`

func surveyPostgreSQL(ctx context.Context, s *sqlSession) (v survey) {
	v = s.findHazards(ctx, slices.Concat(postgreSQLConsumers, postgreSQLHazards))
	for _, r := range s.records(ctx, &v, "max_connections", postgreSQLLimits) {
		v.addLimit(r["name"], r["most"], r["used"])
	}
	_ = s.scan(ctx, &v.instance, "select pg_postmaster_start_time()::text") // it may stay unknown
	return v
}

// hourlyLimit matches a quota in the output of SHOW CREATE USER.
var hourlyLimit = regexp.MustCompile(`MAX_\w+_PER_HOUR [1-9]\d*`)

func surveyMySQL(ctx context.Context, s *sqlSession) (v survey) {
	variables := map[string]string{}
	for _, r := range slices.Concat(
		s.records(ctx, &v, "max_connections", "show variables where variable_name in ('max_connections', "+
			"'max_user_connections', 'hostname', 'port', 'server_id', 'log_bin', 'binlog_format', 'wsrep_on', "+
			"'max_prepared_stmt_count', 'max_password_errors', 'default_storage_engine')"),
		s.records(ctx, &v, "Threads_connected", "show global status where variable_name in ('Threads_connected', "+
			"'Prepared_stmt_count')")) {
		variables[strings.ToLower(r["variable_name"])] = r["value"]
	}
	v.instance = strings.TrimSpace(variables["hostname"] + " " + variables["port"] + " " + variables["server_id"])
	v.addLimit("max_connections", variables["max_connections"], variables["threads_connected"])
	for _, r := range s.records(ctx, &v, "max_user_connections", "select @@max_user_connections as most, count(*) as "+
		"used from information_schema.processlist where user = substring_index(user(), '@', 1)") {
		v.addLimit("max_user_connections", r["most"], r["used"])
	}
	var account string
	if err := s.scan(ctx, &account, "show create user current_user()"); err != nil {
		v.unreadable("the quotas of the account", err)
	}
	v.addMySQLSettings(variables, account)
	if st, _ := s.status(ctx); st.primary && !s.reader { // without IF EXISTS, it fails and does not reach the binary log
		v.requireRemoval("DROP DATABASE", s.execAll(ctx, []string{"drop database " + s.namespace + "_absent"}))
	}
	if variables["wsrep_on"] == "ON" {
		v.add("", "wsrep_on is set, so each of coup's schema changes briefly blocks the commits of the whole cluster")
	}
	if variables["log_bin"] != "OFF" {
		if variables["binlog_format"] == "STATEMENT" {
			v.add("", "binlog_format is STATEMENT, so a replica stops if a statement of coup has another result there")
		}
		for _, r := range s.records(ctx, &v, "binlog_do_db", "show master status", "show binary log status") {
			v.addFilters(r, s.namespace)
		}
	}
	for _, r := range s.records(ctx, &v, "the replication filters", "show all slaves status", "show replica status",
		"show slave status") {
		v.addFilters(r, s.namespace)
		if st, _ := s.status(ctx); st.primary && !s.reader && r["slave_sql_running"]+r["replica_sql_running"] == "Yes" {
			v.add(riskReplica, "the server is a replica, but read_only is off. coup would write there, which can stop "+
				"its replication")
		}
	}
	return v
}

// addMySQLSettings adds what follows from the server's variables and the output of SHOW CREATE USER.
func (v *survey) addMySQLSettings(variables map[string]string, account string) {
	if quota := hourlyLimit.FindString(account); quota != "" {
		v.add(riskQuota, "the account has %s, which this run may use up for all of its users", quota)
	}
	v.statements.name = "max_prepared_stmt_count"
	v.statements.max, _ = strconv.Atoi(variables[v.statements.name])
	v.statements.used, _ = strconv.Atoi(variables["prepared_stmt_count"])
	const unlimited = "4294967295"
	v.locksAccounts = cmp.Or(variables["max_password_errors"], unlimited) != unlimited ||
		strings.Contains(account, "FAILED_LOGIN_ATTEMPTS")
	if engine := variables["default_storage_engine"]; slices.Contains([]string{"MyISAM", "Aria", "MEMORY"}, engine) {
		v.add("", "default_storage_engine is %s, which has no transactions, so expect violations of isolation", engine)
	}
}

// addFilters adds the filters in a replication status that would drop any of coup's changes. Those that ignore named
// databases or tables do not, because each session makes the namespace its default database.
func (v *survey) addFilters(status map[string]string, namespace string) {
	// tables returns the table patterns of those entries whose database pattern matches the namespace.
	tables := func(list string) (patterns []string) {
		for entry := range strings.SplitSeq(list, ",") {
			database, table, _ := strings.Cut(entry, ".")
			glob := strings.NewReplacer(`\_`, "_", `\%`, "%", "_", "?", "%", "*").Replace(database)
			if matches, _ := path.Match(glob, namespace); matches {
				patterns = append(patterns, table)
			}
		}
		return patterns
	}
	included := slices.Contains(tables(status["replicate_wild_do_table"]), "%")
	for _, filter := range []struct {
		name  string
		drops bool
	}{{"binlog_do_db", true}, {"replicate_do_db", true}, {"replicate_do_table", !included},
		{"replicate_wild_do_table", !included},
		{"replicate_wild_ignore_table", !included && len(tables(status["replicate_wild_ignore_table"])) > 0}} {
		if value := status[filter.name]; value != "" && filter.drops {
			v.add(riskFilter, "%s is %q, so a replica would lack some of coup's changes, and may stop at the others",
				filter.name, value)
		}
	}
}
