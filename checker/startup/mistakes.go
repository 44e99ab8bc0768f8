package startup

import "regexp"

// A mistake is a class of error messages that waiting seldom cures. Errors that a starting server gives, such as a
// timeout, a closed connection or the lack of a leader, must not be among them.
type mistake struct {
	sign   *regexp.Regexp
	remedy string
	damage bool // a crash during the first start could well cause the error
	final  bool // not even a start script that is still at work explains it
}

var mistakes = []mistake{
	{sign: regexp.MustCompile(`^the client program (exited|has exited|returned)|^the response to role`), final: true,
		remedy: "Fix the client program."},
	{sign: regexp.MustCompile(`has a table that coup has not marked`), final: true,
		remedy: "coup has changed nothing. Set sql.schema in the system file to a schema that is empty or missing."},
	{sign: regexp.MustCompile(`may not create the schema coup_[0-9a-f]{12}`),
		remedy: "Let the user create the schemas coup_*, or set sql.schema in the system file to an empty one."},
	{sign: regexp.MustCompile(`(?i)protected mode|pg_hba\.conf|not allowed to connect`),
		remedy: "Let the server accept clients from addresses other than localhost."},
	{sign: regexp.MustCompile(`(?i)(database|role) \S+ does not exist|unknown database`), damage: true,
		remedy: "Create that user or database when the node starts, or give the client the name of one that exists."},
	{sign: regexp.MustCompile(`(?i)password|authenticat|credential|\blogin\b|NOAUTH|NOPERM|unauthori[sz]ed|forbidden|` +
		`access.denied|command denied|permission denied|(invalid|bad|wrong|missing) (auth |api )?token|api.key`),
		remedy: "Give the client a user and password that the server accepts. It inherits coup's environment variables."},
	{sign: regexp.MustCompile(`(?i)x509|certificate|HTTPS (server|client)|support SSL|insecure transport|` +
		`wrong.version.number`), final: true,
		remedy: "Use TLS in both the server and the client, or in neither."},
	{sign: regexp.MustCompile(`(?i)wrong protocol|protocol error|malformed HTTP|BadStatusLine|` +
		`invalid response to \w+ negotiation|packet sequence number`), final: true,
		remedy: "Check that the server speaks the client's protocol on this port."},
	{sign: regexp.MustCompile(`(?i)unknown (command|operation|method)|unsupported|not (supported|implemented)|syntax|` +
		`bad request|404:? (page )?not found|method not allowed`), damage: true,
		remedy: "Change the client so that it sends only requests that the server supports."},
}

// transient matches the errors of a server that says that it is not ready yet, whatever else they mention.
var transient = regexp.MustCompile(
	`(?i)\bloading\b|\bstarting\b|initializing|recovering|not yet|try again|no leader|timed out`)

// mistakeIn returns the mistake that an error message shows, or nil.
func mistakeIn(text string) *mistake {
	for i, m := range mistakes {
		if m.sign.MatchString(text) && !transient.MatchString(text) {
			return &mistakes[i]
		}
	}
	return nil
}
