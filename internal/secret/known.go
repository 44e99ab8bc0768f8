package secret

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A set holds the secrets of the process. It is immutable, so that redacting takes no lock.
type set struct {
	values []*value
	kept   []string // see Keep
}

// A value is one secret.
type value struct {
	name, text string // name is the variable's name, or empty
	// distinctive means that the text is unlikely to occur by chance, so it is masked wherever it occurs.
	distinctive bool
	hints       [][]string // see hints; nil unless it is distinctive
	pattern     func() *regexp.Regexp
}

var (
	changing sync.Mutex
	latest   atomic.Pointer[set]
)

// current returns the secrets of the process.
func current() *set {
	if latest.Load() == nil {
		change(func(*set) {})
	}
	return latest.Load()
}

func change(edit func(*set)) {
	changing.Lock()
	defer changing.Unlock()
	var next set
	if s := latest.Load(); s != nil {
		next = set{slices.Clone(s.values), slices.Clone(s.kept)}
	} else {
		next.addEnvironment(os.Environ())
	}
	edit(&next)
	latest.Store(&next)
}

// Add adds the value of a variable to the secrets, whatever its name, which may be empty.
func Add(name, text string) { change(func(s *set) { s.add(name, text) }) }

// AddEnvironment adds the secrets among variables of the form NAME=VALUE: the values of those that are named like a
// secret, and the passwords in the URLs, connection strings and options of all.
func AddEnvironment(variables []string) { change(func(s *set) { s.addEnvironment(variables) }) }

// AddVariables is like [AddEnvironment] for values by name.
func AddVariables(variables map[string]string) {
	var all []string
	for name, text := range variables {
		all = append(all, name+"="+text)
	}
	slices.Sort(all)
	AddEnvironment(all)
}

// assignment matches a line of a .env file. The groups are the name, and the value in each kind of quoting.
var assignment = regexp.MustCompile(
	`(?m)^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|(.*?)(?:[ \t]+#.*)?[ \t\r]*$)`)

var unescaped = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\n`, "\n", `\$`, "$")

// AddDotEnv adds the secrets of the file .env in dir, if it can be read.
func AddDotEnv(dir string) {
	path := filepath.Join(dir, ".env")
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // reading a pipe could block
		return
	}
	text, _ := os.ReadFile(path) // the nodes cannot read it either
	var variables []string
	for _, m := range assignment.FindAllStringSubmatch(strings.TrimPrefix(string(text), "\ufeff"), -1) {
		variables = append(variables, m[1]+"="+unescaped.Replace(m[2])+m[3]+m[4])
	}
	AddEnvironment(variables)
}

// Export puts each secret that arguments spell out into a variable of the environment, unless it has one. The
// processes that coup starts can then [Restore] the arguments.
func Export(arguments []string) {
	secrets := secretsOfCommand(arguments)
	for _, argument := range arguments {
		for _, at := range labeledPasswords(argument) {
			secrets = append(secrets, argument[at.from:at.to])
		}
	}
	for _, text := range secrets {
		if current().nameOf(text) == "" {
			name := variableFor(text)
			Add(name, text)
			_ = os.Setenv(name, text) // an argument has no NUL
		}
	}
}

// Keep exempts phrases from masking, because a verdict depends on finding them.
func Keep(phrases ...string) {
	change(func(s *set) {
		for _, phrase := range phrases {
			if phrase != "" && !slices.Contains(s.kept, phrase) {
				s.kept = append(s.kept, phrase)
			}
		}
	})
}

var (
	// secretEnding matches the names of variables that end in a word for a secret.
	secretEnding = regexp.MustCompile(`(?i)(PASSWORD|PASSWD|PASSPHRASE|(^|_)PASS|_PWD?|SECRET|TOKEN|(_|API|ACCESS)KEY|` +
		`_KEY_BASE|_AUTH|CREDENTIALS?|_COOKIE)(_?V?\d+)?$`)
	// secretWord matches such a word anywhere in a name. The group is the rest of the name.
	secretWord = regexp.MustCompile(`(?i)(?:PASS(?:WORD|WD|PHRASE)?|[A-Z_]PWD|_PW|SECRET|TOKEN|CREDENTIAL|` +
		`(?:API|ACCESS|PRIVATE|SECRET|MASTER|SIGNING|ENCRYPTION)_?KEY)S?\d*([_.-].*)?$`)
	// lookalike matches the words that only seem to name a secret.
	lookalike = regexp.MustCompile(`(?i)(BY|COM|ASK|MULTI)PASS|OLDPWD`)
	// property matches the words that make a variable describe a secret, as in TOKEN_TTL, instead of holding it.
	property = regexp.MustCompile(`(?i)[_.-](FILE|FILENAME|PATH|DIR|URL|URI|ENDPOINT|HOST|PORT|NAME|USER|USERNAME|ENV|` +
		`TTL|TIMEOUT|EXPIRY|EXPIRES|EXPIRATION|LIFETIME|INTERVAL|AGE|SECONDS|MS|LENGTH|SIZE|COUNT|LIMIT|MIN|MAX|RATE|` +
		`TYPE|MODE|METHOD|FORMAT|ALGORITHM|ENCRYPTION|POLICY|HEADER|PREFIX|ISSUER|AUDIENCE|PROVIDER|BACKEND|STORE|` +
		`COMMAND|ENABLED|REQUIRED)S?([_.-]|$)`)
	// urlPassword matches what follows "://" in the value of a variable, where a password may have any character.
	urlPassword = regexp.MustCompile(`^[^\s:/@\[]*:([^\s$*{\[]\S*)@`)
	// dataSource matches a value in the format of Go's MySQL driver, user:password@tcp(host)/database.
	dataSource = regexp.MustCompile(`^[\w.-]+:((?:[^\s$*{\[/]|/[^/]).*)@(?:\w+\(.*\)|tcp|unix)?/`)
	// notSecret matches switches, paths, placeholders and references to other variables.
	notSecret = regexp.MustCompile(`^(?:(?i:true|false|yes|no|on|off|none|null)|\d{1,5}|[.~]*(/[a-z0-9_.-]+)+|` +
		`\$\{?[A-Z_]+\}?|.*\{[a-z_]+\}.*)$`)
	// ordinary matches what may also be a word, a name or a number in unrelated text.
	ordinary = regexp.MustCompile(`^(?s:.{0,7}|[A-Z]?[a-z_. -]{1,11}|[A-Z_]{1,11}|\d{1,11})$`)
)

// isSecretName reports whether a variable with this name commonly holds a secret.
func isSecretName(name string) bool {
	m := secretWord.FindStringSubmatch(lookalike.ReplaceAllString(name, "-"))
	return secretEnding.MatchString(name) || m != nil && !property.MatchString(m[1])
}

func mayBeSecret(text string) bool { return !notSecret.MatchString(text) && !isFile(text) }

// passwordsIn returns the passwords of the URLs and connection strings in the value of a variable.
func passwordsIn(text string) (passwords []string) {
	for _, at := range labeledPasswords(text) {
		passwords = append(passwords, text[at.from:at.to])
	}
	for _, rest := range strings.Split(text, "://")[1:] {
		if m := urlPassword.FindStringSubmatch(rest); m != nil && !port.MatchString(m[1]) {
			passwords = append(passwords, m[1])
		}
	}
	if m := dataSource.FindStringSubmatch(text); m != nil {
		passwords = append(passwords, m[1])
	}
	return passwords
}

func (s *set) addEnvironment(variables []string) {
	for _, variable := range variables {
		name, text, _ := strings.Cut(variable, "=")
		if isSecretName(name) && mayBeSecret(text) {
			s.add(name, text)
			if endsWith(name, "s") { // a list, whose members may be printed one by one
				for member := range strings.SplitSeq(text, ",") {
					s.add("", member)
				}
			}
		}
		for _, password := range passwordsIn(text) {
			s.add("", password)
			s.add("", percentDecoded(password))
		}
		for _, option := range secretsOfCommand([]string{text}) {
			s.add("", option)
		}
	}
}

func (s *set) add(name, text string) {
	text = strings.TrimSpace(text)
	if text == "" || slices.ContainsFunc(s.values, func(v *value) bool {
		return v.text == text && (name == "" || v.name == name)
	}) {
		return
	}
	v := &value{name: name, text: text, distinctive: !ordinary.MatchString(text)}
	if v.distinctive {
		v.hints = hints(text)
		v.pattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns(text), "|")) })
	}
	s.values = append(s.values, v)
	if strings.Contains(text, "\n") { // a log may have a prefix before each line of a private key
		for line := range strings.Lines(text) {
			if len(line) > 16 && !strings.HasPrefix(line, "-----") {
				s.add("", line)
			}
		}
	}
}

// nameOf returns the variable that has a value, or "".
func (s *set) nameOf(text string) string {
	for _, v := range s.values {
		if v.text == text && variableName.MatchString(v.name) {
			return v.name
		}
	}
	return ""
}

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

func isFile(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
