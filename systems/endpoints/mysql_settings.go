package endpoints

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/internal/plaintext"
)

// mySQLVocabulary has the options of the mysql client, and the parameters of its drivers for Go, Java and JavaScript.
func mySQLVocabulary() vocabulary {
	return vocabulary{
		kept: []string{"host", "port", "sslcrl", "tls_version", "enable_cleartext_plugin"},
		aliases: map[string]string{"sslca": "sslrootcert", "sslcrlpath": "sslcrldir",
			"allowcleartextpasswords": "enable_cleartext_plugin"},
		switches: map[string]map[string]string{
			"sslmode": {"disabled": sslDisable, "preferred": sslPrefer, "required": sslRequire, "verify_ca": sslVerifyCA,
				"verify_identity": sslVerifyFull},
			"tls":       {"true": sslVerifyFull, "false": sslDisable, "skip-verify": sslRequire, "preferred": sslPrefer},
			"sslaccept": {"strict": sslVerifyFull, "accept_invalid_certs": sslRequire},
			"ssl": {"": sslRequire, "1": sslRequire, "on": sslRequire, "true": sslRequire, "0": "", "off": "", "false": "",
				`{"rejectunauthorized":true}`: sslVerifyFull},
			"usessl": onOff(sslRequire, ""), "requiressl": onOff(sslRequire, ""),
			"verifyservercertificate": onOff(sslVerifyCA, ""), "sslverifycert": onOff(sslVerifyCA, ""),
			"sslverifyservercert": onOff(sslVerifyFull, ""), "sslverifyidentity": onOff(sslVerifyFull, ""),
		},
		ignored: []string{"charset", "characterEncoding", "useUnicode", "collation", "parseTime", "loc", "serverTimezone",
			"timeout", "connect_timeout", "reconnect", "autoReconnect", "connection_limit", "pool_timeout"},
		inherit: inheritFromMySQL,
	}
}

// unsupportedOptions are those in an option file with which the client would be more secure than coup.
var unsupportedOptions = []string{"ssl-capath", "ssl-fp", "ssl-fplist", "ssl-cipher", "tls-ciphersuites",
	"server-public-key-path"}

// inheritFromMySQL returns the settings of the option files, or else of the variables.
func inheritFromMySQL(given settings) (settings, error) {
	options := map[string]string{}
	for _, dir := range []string{"/etc", "/etc/mysql", cmp.Or(os.Getenv("MARIADB_HOME"), os.Getenv("MYSQL_HOME"))} {
		if dir != "" {
			readOptions(options, filepath.Join(dir, "my.cnf"), 0)
		}
	}
	options["socket"] = os.Getenv("MYSQL_UNIX_PORT") // the machine's default socket leads to its default port
	if home, err := os.UserHomeDir(); err == nil {
		readOptions(options, filepath.Join(home, ".my.cnf"), 0)
	}
	s := settings{"host": os.Getenv("MYSQL_HOST"), "port": os.Getenv("MYSQL_TCP_PORT")}
	if value := os.Getenv("LIBMYSQL_ENABLE_CLEARTEXT_PLUGIN"); strings.IndexAny(value, "1Yy") == 0 {
		s["enable_cleartext_plugin"] = "1"
	}
	for name, value := range options {
		if err := mySQLVocabulary().set(s, name, value); err != nil && !errors.Is(err, errUnknownParameter) {
			return nil, fmt.Errorf("my.cnf: %w", err)
		}
	}
	for _, name := range unsupportedOptions {
		if options[spelling(name)] != "" && given["sslmode"] == "" {
			return nil, fmt.Errorf("my.cnf has %s, which coup does not support: choose an sslmode in the URL", name)
		}
	}
	if cmp.Or(given["host"], s["host"]) == "localhost" && given["port"] == "" && options["socket"] != "" {
		return nil, errors.New("$MYSQL_UNIX_PORT or my.cnf names a socket for localhost, but coup uses TCP: add the port")
	}
	if s["sslrootcert"] != "" && options["sslmode"] == "" {
		s["sslmode"] = stricter(s["sslmode"], sslVerifyCA)
	}
	if s["user"] != "" && given["user"] != "" && s["user"] != given["user"] {
		delete(s, "password") // it is another user's
	}
	return s, nil
}

// clientGroups are the groups of an option file that the command-line clients read.
var clientGroups = []string{"client", "mysql", "client-server", "client-mariadb", "mariadb-client"}

// maxIncludes bounds the nesting of option files.
const maxIncludes = 4

// readOptions adds the client's options in a file, by their spelling. Like the client, it skips an unreadable file.
func readOptions(options map[string]string, path string, depth int) {
	text, err := plaintext.ReadConfig(path)
	if err != nil || depth > maxIncludes {
		return
	}
	applies := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if dir, is := strings.CutPrefix(line, "!includedir"); is {
			files, _ := filepath.Glob(filepath.Join(strings.TrimSpace(dir), "*.cnf"))
			for _, file := range files {
				readOptions(options, file, depth+1)
			}
		} else if file, is := strings.CutPrefix(line, "!include"); is {
			readOptions(options, strings.TrimSpace(file), depth+1)
		} else if group, is := strings.CutPrefix(line, "["); is {
			group, _, _ = strings.Cut(group, "]")
			group = strings.TrimSuffix(strings.TrimSpace(group), os.Getenv("MYSQL_GROUP_SUFFIX"))
			applies = slices.Contains(clientGroups, strings.ToLower(group))
		} else if applies {
			name, value := parseOption(line)
			options[name] = value
		}
	}
}

func parseOption(line string) (name, value string) {
	name, value, _ = strings.Cut(line, "=")
	if before, _, commented := strings.Cut(name, "#"); commented {
		name, value = before, ""
	}
	name, value = strings.TrimPrefix(spelling(strings.TrimSpace(name)), "loose"), strings.TrimSpace(value)
	for prefix, value := range map[string]string{"skipssl": "0", "disablessl": "0", "enablessl": "1"} {
		if rest, is := strings.CutPrefix(name, prefix); is {
			return "ssl" + rest, value
		}
	}
	if strings.IndexAny(value, `"'`) == 0 && strings.Contains(value[1:], value[:1]) {
		value = value[1:strings.LastIndex(value, value[:1])]
	} else {
		value, _, _ = strings.Cut(value, "#")
		value = strings.TrimSpace(value)
	}
	return name, strings.NewReplacer(`\\`, `\`, `\s`, " ", `\t`, "\t", `\n`, "\n", `\"`, `"`, `\'`, "'").Replace(value)
}
