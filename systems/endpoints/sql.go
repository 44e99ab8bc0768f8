package endpoints

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/sqlspec"
)

// sqlWorkloads are the workloads of SQL servers. A sqlSession serves all but the last.
var sqlWorkloads = []string{"set", workload.Default, "log", "counter", "queue", "unique-ids", "append", "bank",
	sqlspec.Workload}

// A dialect holds what differs between SQL servers. In its statements, @. stands for the namespace.
type dialect struct {
	isPrimary string   // an expression
	identify  []string // queries for status.server and the uptime in seconds, of which the first that works is used
	create    string
	has       string // a query for whether a schema exists
	remove    []string
	// dependent, if not empty, is a query for an object outside of a schema that remove would drop with it.
	dependent string
	// The statements that insert a row, or else replace its value, add to it, or append to it.
	put, add, append string
	begin            func(level string) []string
	// ignoresReadOnly means that a privileged user can write to a replica.
	ignoresReadOnly bool
	// rebind converts a statement with question marks.
	rebind func(string) string
	// enter, if not empty, makes a schema the default. MySQL's replicas filter statements by that, and would otherwise
	// apply some of coup's and skip others.
	enter   string
	catalog string // see watchCatalog
	inspect func(context.Context, *sqlSession) survey
	watched []hazardQuery // are repeated during a run
}

// sqlTables defines the tables of a namespace. The last one shows that it is complete.
var sqlTables = []string{
	"create table @.coup_numbers (k varchar(200) primary key, v bigint not null)",
	"create table @.coup_elements (k varchar(200), v bigint, primary key (k, v))",
	"create table @.coup_lists (k varchar(200) primary key, v text not null)",
}

// hasNamespace is the format of a query that returns true if a server has the namespace with a given name.
const hasNamespace = "select count(*) > 0 from information_schema.tables where table_schema = %s and " +
	"table_name = 'coup_lists'"

// A sqlSession names its schema in every statement, so no search path can lead it to other tables.
type sqlSession struct {
	*dialect
	db         *sql.DB
	conn       *sql.Conn // unlike db, it never retries
	namespace  string
	reader     bool
	watchedAt  time.Time
	failed     int  // how many of the queries in identify do not work here
	identified bool // one has worked, so an error is no reason to try the next
}

func openSQL(ctx context.Context, d *dialect, c driver.Connector, namespace string, reader bool) (session, error) {
	db := sql.OpenDB(c)
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &sqlSession{dialect: d, db: db, conn: conn, namespace: namespace, reader: reader, watchedAt: time.Now()}, nil
}

func (s *sqlSession) close() {
	_ = s.conn.Close()
	_ = s.db.Close()
}

func (s *sqlSession) prepare(statement string) string {
	return s.rebind(strings.ReplaceAll(statement, "@.", s.namespace+"."))
}

func (s *sqlSession) survey(ctx context.Context) survey { return s.inspect(ctx, s) }

// exec executes a statement, and returns the number of rows that it changed.
func (s *sqlSession) exec(ctx context.Context, statement string, arguments ...any) (int64, error) {
	result, err := s.conn.ExecContext(ctx, s.prepare(statement), arguments...)
	if err != nil {
		return 0, classified(err)
	}
	return result.RowsAffected()
}

func (s *sqlSession) execAll(ctx context.Context, statements []string) error {
	for _, statement := range statements {
		if _, err := s.exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// scan executes a query that returns one row with one column.
func (s *sqlSession) scan(ctx context.Context, into any, query string, arguments ...any) error {
	return classified(s.conn.QueryRowContext(ctx, s.prepare(query), arguments...).Scan(into))
}

func (s *sqlSession) status(ctx context.Context) (st status, err error) {
	if err := s.scan(ctx, &st.primary, "select "+s.isPrimary); err != nil || !st.primary {
		return st, err
	}
	st.hazards = s.watch(ctx)
	for ; s.failed < len(s.identify); s.failed++ {
		var uptime sql.NullInt64
		err := classified(s.conn.QueryRowContext(ctx, s.identify[s.failed]).Scan(&st.server, &uptime))
		if uptime.Valid {
			st.uptime = new(time.Duration(uptime.Int64) * time.Second)
		}
		if !fromServer(err) || s.identified {
			s.identified = true
			return st, err
		}
	}
	// The last error may have been the server's farewell.
	return st, s.scan(ctx, &st.primary, "select "+s.isPrimary)
}

func (s *sqlSession) create(ctx context.Context) error {
	if _, err := s.exec(ctx, s.dialect.create+" "+s.namespace); err != nil {
		return err
	}
	if err := s.inNamespace(ctx, sqlTables...); err != nil {
		return errors.New(err.Error()) // the schema exists, whatever the error says about the table
	}
	return nil
}

// inNamespace enters the namespace for the rest of the session, and executes statements.
func (s *sqlSession) inNamespace(ctx context.Context, statements ...string) error {
	if s.enter != "" {
		statements = append([]string{s.enter + " " + s.namespace}, statements...)
	}
	return s.execAll(ctx, statements)
}

// exists does not ask the catalog, which also hides a table from a user who has lost the right to it.
func (s *sqlSession) exists(ctx context.Context) (bool, error) {
	err := s.inNamespace(ctx, "select 1 from @.coup_lists where 1 = 0")
	if isMissing(err) {
		return false, nil
	}
	return err == nil, err
}

func (s *sqlSession) remove(ctx context.Context) error {
	var has bool
	if err := s.scan(ctx, &has, s.dialect.has, s.namespace); err != nil || !has {
		return cmp.Or(err, errAbsent)
	}
	if s.dependent != "" { // a compatible server may lack the catalog
		var object string
		if s.scan(ctx, &object, s.dependent, s.namespace) == nil {
			return fmt.Errorf("your %s depends on it: drop that first", object)
		}
	}
	for _, statement := range s.dialect.remove {
		if _, err := s.exec(ctx, strings.ReplaceAll(statement, "%s", s.namespace)); err != nil {
			return err
		}
	}
	return nil
}

// read returns the values of a key in a table. At a writer, the same statement shows that the server is a primary.
func (s *sqlSession) read(ctx context.Context, table, key string) (values []string, err error) {
	rows, err := s.conn.QueryContext(ctx, s.prepare(
		"select "+s.isPrimary+", t.v from (select 1) one left join @."+table+" t on t.k = ?"), key)
	if err != nil {
		return nil, classified(err)
	}
	defer rows.Close()
	for rows.Next() {
		var primary bool
		var value sql.NullString
		if err := rows.Scan(&primary, &value); err != nil {
			return nil, err
		}
		if !primary && !s.reader {
			return nil, systems.Failed(errReplica)
		}
		if value.Valid {
			values = append(values, value.String)
		}
	}
	return values, classified(rows.Err())
}

// readNumber returns the number of a key, or nil.
func (s *sqlSession) readNumber(ctx context.Context, key string) (history.Value, error) {
	values, err := s.read(ctx, "coup_numbers", key)
	if len(values) == 0 {
		return nil, err
	}
	return number(values[0]), err
}

// readList returns the list of a key, or nil. A list is stored as numbers that each follow a space.
func (s *sqlSession) readList(ctx context.Context, key string) (history.Value, error) {
	values, err := s.read(ctx, "coup_lists", key)
	if len(values) == 0 {
		return nil, err
	}
	return numbers(strings.Fields(values[0])), err
}

func numbers(texts []string) history.Value {
	all := make([]history.Value, len(texts))
	for i, text := range texts {
		all[i] = number(text)
	}
	return history.ListOf(all...)
}

// do takes a missing table for an empty one if a guarantee may allow that, so that the checkers decide.
func (s *sqlSession) do(ctx context.Context, l load, op workload.Op) (history.Value, error) {
	value, err := s.execute(ctx, l, op)
	if !isMissing(err) || op.F != history.Read {
		return value, err
	}
	switch st, failed := s.status(ctx); {
	case failed != nil:
		return nil, failed
	case !st.primary && !s.reader:
		return nil, systems.Failed(errReplica)
	case l.mayLoseData():
		return value, nil
	}
	return nil, err
}

func (s *sqlSession) execute(ctx context.Context, l load, op workload.Op) (value history.Value, err error) {
	if s.ignoresReadOnly && changes(op) {
		var primary bool
		if err := s.scan(ctx, &primary, "select "+s.isPrimary); err != nil {
			return nil, systems.Failed(err)
		} else if !primary {
			return nil, systems.Failed(errReplica)
		}
	}
	argument, _ := op.Value.(history.Int)
	switch pair, _ := op.Value.(history.Pair); {
	case op.F == history.Read && l.workload == "set":
		values, err := s.read(ctx, "coup_elements", op.Key)
		return numbers(values), err
	case op.F == history.Read && l.workload == "log":
		if value, err = s.readList(ctx, op.Key); value == nil {
			value = history.ListOf()
		}
	case op.F == history.Read:
		if value, err = s.readNumber(ctx, op.Key); value == nil && l.workload == "counter" {
			value = history.Int(0)
		}
	case op.F == history.Write:
		_, err = s.exec(ctx, s.put, op.Key, int64(argument))
	case op.F == history.Delete:
		_, err = s.exec(ctx, "delete from @.coup_numbers where k = ?", op.Key)
	case op.F == history.CAS:
		var changed int64
		changed, err = s.exec(ctx, "update @.coup_numbers set v = ? where k = ? and v = ?", pair[1], op.Key, pair[0])
		if err == nil && changed == 0 {
			err = systems.ErrMismatch
		}
	case op.F == history.Add && l.workload == "set":
		_, err = s.exec(ctx, "insert into @.coup_elements values (?, ?)", op.Key, int64(argument))
	case op.F == history.Add:
		_, err = s.exec(ctx, s.add, op.Key, int64(argument))
	case op.F == history.Append || op.F == history.Enqueue:
		_, err = s.exec(ctx, s.append, op.Key, fmt.Sprint(" ", argument))
	case op.F == history.Dequeue:
		return s.transact(ctx, "read committed", func() (history.Value, error) { return s.dequeue(ctx, op.Key) })
	case op.F == history.Generate:
		return s.transact(ctx, "read committed", func() (history.Value, error) { return s.generate(ctx, op.Key) })
	case op.F == history.Txn:
		return s.transact(ctx, s.level(l.isolation), func() (history.Value, error) { return s.apply(ctx, l, op.Value) })
	default:
		err = systems.Failed(fmt.Errorf("unsupported operation %s", op.F))
	}
	return value, err
}

// level returns the SQL level to request if coup checks the given one.
func (s *sqlSession) level(isolation string) string {
	switch {
	case strings.HasSuffix(isolation, "committed"):
		return "read committed"
	case s.reader: // a standby has no serializable level
	case strings.HasSuffix(isolation, "serializable") || isolation == "repeatable-read":
		return "serializable"
	}
	return "repeatable read"
}

// transact calls body in a transaction. Only the outcome of the commit can be unknown.
func (s *sqlSession) transact(ctx context.Context, level string,
	body func() (history.Value, error)) (history.Value, error) {
	if err := s.execAll(ctx, s.begin(level)); err != nil {
		return nil, systems.Failed(err)
	}
	value, err := body()
	if errors.Is(err, errConflict) {
		if _, failed := s.exec(ctx, "rollback"); failed != nil {
			err = errors.New(failed.Error()) // the session must be closed
		}
	}
	if err != nil {
		return nil, systems.Failed(err)
	}
	if _, err = s.exec(ctx, "commit"); systems.Harmless(err) && !errors.Is(err, errConflict) {
		err = errors.New(err.Error()) // no other error proves that a commit had no effect
	}
	return value, err
}

func (s *sqlSession) dequeue(ctx context.Context, key string) (history.Value, error) {
	var list string
	err := s.scan(ctx, &list, "select v from @.coup_lists where k = ? for update", key)
	if errors.Is(err, sql.ErrNoRows) || err == nil && list == "" {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(list, " "), " ")
	_, err = s.exec(ctx, "update @.coup_lists set v = ? where k = ?", strings.TrimPrefix(list, " "+first), key)
	return number(first), err
}

func (s *sqlSession) generate(ctx context.Context, key string) (history.Value, error) {
	if _, err := s.exec(ctx, s.add, key, 1); err != nil {
		return nil, err
	}
	return s.readNumber(ctx, key)
}

// apply executes the micro-operations of a transaction, and returns them with the results of the reads.
func (s *sqlSession) apply(ctx context.Context, l load, transaction history.Value) (_ history.Value, err error) {
	list, _ := transaction.(history.List)
	var results []history.Value
	for _, element := range list.Elements() {
		micro, _ := element.(history.List)
		parts := micro.Elements()
		if len(parts) != 3 {
			return nil, fmt.Errorf("unsupported micro-operation %v", element)
		}
		key, _ := parts[1].(history.Text)
		switch argument, _ := parts[2].(history.Int); {
		case parts[0] == history.Text("r") && l.workload == "bank":
			parts[2], err = s.readNumber(ctx, string(key))
		case parts[0] == history.Text("r"):
			parts[2], err = s.readList(ctx, string(key))
		case parts[0] == history.Text("add"):
			_, err = s.exec(ctx, s.add, string(key), int64(argument))
		case parts[0] == history.Text("append"):
			_, err = s.exec(ctx, s.append, string(key), fmt.Sprint(" ", argument))
		default:
			err = fmt.Errorf("unsupported micro-operation %v", element)
		}
		if err != nil {
			return nil, err
		}
		results = append(results, history.ListOf(parts...))
	}
	return history.ListOf(results...), nil
}
