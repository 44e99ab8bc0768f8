package file

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/systems"
	"coup/systems/sqlclient"
	"coup/workload"
	"coup/workload/sqlspec"
)

// sqlTable is the TOML form of sqlclient.Config. It has no password, because a run stores its system file.
type sqlTable struct {
	Protocol      string            `toml:"protocol"`
	User          string            `toml:"user"`
	PasswordEnv   string            `toml:"password_env"` // the environment variable that holds the password
	Database      string            `toml:"database"`
	Schema        string            `toml:"schema"`
	Parameters    map[string]string `toml:"parameters"`
	Level         string            `toml:"level"`
	SinglePrimary bool              `toml:"single_primary"`
	Ready         string            `toml:"ready"`
	BeforeCommit  string            `toml:"before_commit"`
	Omit          []string          `toml:"omit"`
}

// validateSQL reports the first error in the [sql] table, and prepares the built-in client.
func (s *System) validateSQL() (err error) {
	listed := slices.Contains(s.description.Workloads, sqlspec.Workload) && !workload.IsUserDefined(sqlspec.Workload)
	switch {
	case s.to.Endpoints != nil: // their URLs have the login, and the run chooses the schema
		return nil
	case s.SQL == nil && listed:
		return errors.New(`the workload sql needs to know the protocol: add sql.protocol = "postgresql" or "mariadb"`)
	case s.SQL == nil:
		return nil
	case !listed:
		return errors.New(`sql applies only to the workload sql: add "sql" to workloads`)
	}
	if len(s.Client) == 0 {
		requests := slices.ContainsFunc(slices.Collect(maps.Values(s.Maintenance)),
			func(m maintenanceTable) bool { return m.Request != "" })
		if requests || s.Membership != nil || len(s.description.Workloads) > 1 {
			return errors.New("client is missing: other workloads than sql, maintenance requests and membership need a program")
		}
	}
	t := s.SQL
	c := sqlclient.Config{User: t.User, Database: t.Database, Schema: t.Schema, Parameters: t.Parameters,
		Isolation: s.description.Isolation, Level: t.Level, SinglePrimary: t.SinglePrimary, Ready: t.Ready,
		BeforeCommit: t.BeforeCommit, Omit: t.Omit}
	if c.Protocol, err = sqlclient.ParseProtocol(t.Protocol); err != nil {
		return fmt.Errorf("sql.protocol: %w", err)
	}
	if c.Protocol == sqlclient.PostgreSQL {
		c.User, c.Password = cmp.Or(c.User, os.Getenv("PGUSER"), "postgres"), os.Getenv(cmp.Or(t.PasswordEnv, "PGPASSWORD"))
		c.Database = cmp.Or(c.Database, os.Getenv("PGDATABASE"), "postgres")
	} else {
		c.User, c.Password = cmp.Or(c.User, os.Getenv("MYSQL_USER"), "coup"), os.Getenv(cmp.Or(t.PasswordEnv, "MYSQL_PWD"))
		c.Schema, c.DefaultSchema = cmp.Or(c.Schema, c.Database), os.Getenv("MYSQL_DATABASE")
	}
	if s.database, err = sqlclient.New(c); err != nil {
		return fmt.Errorf("sql.%w", err)
	}
	return nil
}

// usesSQL reports whether a run uses the built-in SQL client instead of the client program.
func (s *System) usesSQL(o systems.Settings) bool {
	return s.database != nil && o.Workload == sqlspec.Workload
}

// checkSQL is the part of Check for the built-in SQL client.
func (s *System) checkSQL(o systems.Settings) error {
	if _, set := os.LookupEnv(s.SQL.PasswordEnv); s.SQL.PasswordEnv != "" && !set {
		return &systems.ClientError{Err: fmt.Errorf("%s takes its password from %s, which is not set", s.Name(),
			s.SQL.PasswordEnv)}
	}
	s.database.CheckAt(cmp.Or(o.Isolation, s.description.Isolation))
	s.builtInClient, s.leads = true, s.SQL.SinglePrimary
	return nil
}

// schemaChanges returns the maintenance operations of the workload sql, except those whose names the file has taken.
func (s *System) schemaChanges() []systems.Maintenance {
	if s.database == nil {
		return nil
	}
	return slices.DeleteFunc(s.database.Maintenance(), func(m systems.Maintenance) bool {
		_, operation := s.Maintenance[m.Name]
		_, fault := s.Fault[m.Name]
		return operation || fault
	})
}

// Strategies implements systems.StrategyProvider. A race between a schema change and a transaction needs many attempts,
// and no crash. The strategies for maintenance would spend most of their time on recoveries.
func (s *System) Strategies() []strategy.Strategy {
	var first []strategy.Move
	for _, m := range s.schemaChanges() {
		first = append(first, strategy.Move{Fault: nemesis.UnderLoad.Of(m.Name),
			Hold: strategy.Hold{AtLeast: 3 * time.Second, Writes: 1}})
	}
	if first == nil {
		return nil
	}
	return []strategy.Strategy{{Name: "schema change", Share: 100, Length: 3 * time.Second, First: first,
		Opening: len(first)}}
}

// ScopeNotes returns sentences about the forms of SQL that a run has not tested.
func (s *System) ScopeNotes() []string {
	if s.database == nil {
		return nil
	}
	return s.database.Notes()
}

// DescribeSQL returns the statements that create the schema of the workload sql, followed by those of the named
// maintenance operations. It returns nil if the system does not have that workload.
func (s *System) DescribeSQL(operations ...string) []string {
	if s.database == nil {
		return nil
	}
	return s.database.Describe(operations...)
}
