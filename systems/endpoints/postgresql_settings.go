package endpoints

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/jackc/pgservicefile"
)

// driverSettings are those that PostgreSQL's driver implements.
var driverSettings = []string{"channel_binding", "require_auth", "sslnegotiation", "sslcertmode", "passfile", "service",
	"min_protocol_version", "max_protocol_version"}

// postgreSQLVocabulary follows "Parameter Key Words" in the manual of libpq.
func postgreSQLVocabulary() vocabulary {
	return vocabulary{
		kept: append([]string{"host", "hostaddr", "port", "dbname", "options", "application_name", "gssencmode", "sslcrl",
			"sslcrldir", "sslsni", "ssl_min_protocol_version", "ssl_max_protocol_version", "target_session_attrs"},
			driverSettings...),
		switches: map[string]map[string]string{"sslmode": {"allow": sslPrefer, "no-verify": sslRequire},
			"ssl": onOff(sslRequire, ""), "requiressl": onOff(sslRequire, "")},
		ignored: []string{"connect_timeout", "client_encoding", "fallback_application_name", "keepalives",
			"keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout", "sslcompression",
			"load_balance_hosts", "krbsrvname", "gsslib", "gssdelegation", "requirepeer",
			"pgbouncer", "supa", "schema", "connection_limit", "pool_timeout"},
		inherit: inheritFromLibpq,
	}
}

// libpqVariable returns the environment variable of a setting.
func libpqVariable(setting string) string {
	return cmp.Or(map[string]string{"dbname": "PGDATABASE", "application_name": "PGAPPNAME"}[setting],
		"PG"+strings.ToUpper(spelling(setting)))
}

// inheritFromLibpq returns the settings of the service file, or else of the variables, or else of the default files.
func inheritFromLibpq(given settings) (settings, error) {
	v, s := postgreSQLVocabulary(), settings{}
	home, _ := os.UserHomeDir() // without one, the files do not exist
	dir := filepath.Join(home, ".postgresql")
	if runtime.GOOS == "windows" {
		dir = filepath.Join(os.Getenv("APPDATA"), "postgresql")
		home = dir
	}
	for name, file := range map[string]string{"sslrootcert": "root.crt", "sslcrl": "root.crl",
		"sslcert": "postgresql.crt", "sslkey": "postgresql.key"} {
		if path := filepath.Join(dir, file); exists(path) {
			s[name] = path
		}
	}
	for _, name := range append(append(v.kept, "requiressl"), commonParameters...) {
		if value := os.Getenv(libpqVariable(name)); value != "" {
			if err := v.set(s, name, value); err != nil {
				return nil, fmt.Errorf("$%s: %w", libpqVariable(name), err)
			}
		}
	}
	if name := cmp.Or(given["service"], s["service"]); name != "" {
		path := cmp.Or(os.Getenv("PGSERVICEFILE"), filepath.Join(home, ".pg_service.conf"))
		service, err := readService(path, name)
		if err != nil {
			return nil, fmt.Errorf("the service %q in %s: %w", name, path, err)
		}
		maps.Copy(s, service)
	}
	if cmp.Or(given["gssencmode"], s["gssencmode"]) == "require" {
		return nil, errors.New("gssencmode or $PGGSSENCMODE requires GSSAPI, which coup does not support: use sslmode")
	}
	return s, nil
}

func readService(path, name string) (settings, error) {
	file, err := pgservicefile.ReadServicefile(path)
	if err != nil {
		return nil, err
	}
	service, err := file.GetService(name)
	if err != nil {
		return nil, err
	}
	s := settings{}
	for name, value := range service.Settings {
		if err := postgreSQLVocabulary().set(s, name, value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return s, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
