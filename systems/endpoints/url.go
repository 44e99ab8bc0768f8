package endpoints

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"coup/systems/file"
)

// nextURL matches a comma that separates two URLs. Any other comma may be part of a password.
var nextURL = regexp.MustCompile(`,\s*[A-Za-z][A-Za-z0-9+.-]*://`)

// splitLists returns the URLs in comma-separated lists.
func splitLists(lists []string) (urls []string) {
	for _, list := range lists {
		from := 0
		for _, at := range nextURL.FindAllStringIndex(list, -1) {
			urls, from = append(urls, strings.TrimSpace(list[from:at[0]])), at[0]+1
		}
		urls = append(urls, strings.TrimSpace(list[from:]))
	}
	return urls
}

// defaultPorts holds the port of a URL without one, by scheme.
var defaultPorts = map[string]int{"postgresql": 5432, "postgres": 5432, "mysql": 3306, "mariadb": 3306, "redis": 6379,
	"rediss": 6379, "http": 80, "https": 443}

// An endpoint is a URL, completed with what the product's own client takes from its environment.
type endpoint struct {
	file.Endpoint // Password comes from the URL, until Environment.Parse completes it
	settings      settings
}

var errMalformed = errors.New("it must have the form SCHEME://USER@HOST:PORT/PATH, with special characters " +
	"percent-encoded, also in a password. USER, PORT and PATH are optional, and HOST cannot be a Unix socket")

// parseURL parses the URL of one endpoint. No error quotes it, because it may hold a password.
func parseURL(text string) (p endpoint, err error) {
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" || u.Scheme == "" || u.Fragment != "" || strings.Contains(u.EscapedPath(), "@") {
		return p, errMalformed
	}
	var v vocabulary
	unescape := url.QueryUnescape
	if known := protocols[u.Scheme]; known != nil {
		if v = known.vocabulary; known == postgreSQL {
			unescape = url.PathUnescape // in libpq, a plus sign is not a space
		}
	}
	password, _ := u.User.Password()
	given := settings{"host": u.Hostname(), "port": u.Port(), "user": u.User.Username(), "password": password,
		"dbname": strings.TrimPrefix(u.Path, "/")}
	query, err := v.parseQuery(given, u.RawQuery, unescape)
	if err != nil {
		return p, err
	}
	all := settings{}
	if v.inherit != nil {
		if all, err = v.inherit(given); err != nil {
			return p, err
		}
	}
	for name, value := range given {
		all[name] = cmp.Or(value, all[name])
	}
	p = endpoint{file.Endpoint{Scheme: u.Scheme, Host: cmp.Or(all["host"], all["hostaddr"]), Port: defaultPorts[u.Scheme],
		User: all["user"], Password: given["password"], Path: all["dbname"]}, all}
	if all["port"] != "" {
		p.Port, _ = strconv.Atoi(all["port"]) // the range is checked below
	}
	switch {
	case p.Host == "" || strings.ContainsAny(p.Host, "/@"):
		return p, errMalformed
	case strings.Contains(p.Host+all["port"]+u.EscapedPath(), ","):
		return p, errors.New("it has a comma: give each server a complete URL of its own")
	case u.Hostname() != "" && u.Hostname() != p.Host:
		return p, errors.New("the parameter host contradicts its host: omit one of them")
	case all["hostaddr"] != "" && net.ParseIP(all["hostaddr"]) == nil:
		return p, errors.New("hostaddr or $PGHOSTADDR must be one IP address")
	case p.Port < 1 || p.Port > 65535:
		return p, errors.New("it needs a port from 1 to 65535")
	}
	p.URL = p.publicURL(*u, query)
	err = p.chooseTLS(given)
	return p, err
}

// publicURL returns u without its password. It spells out the server and the database, so that it means the same in
// another environment.
func (p endpoint) publicURL(u url.URL, query url.Values) string {
	if u.User = nil; p.User != "" {
		u.User = url.User(p.User)
	}
	u.Host = strings.TrimSuffix(net.JoinHostPort(p.Host, p.settings["port"]), ":")
	if u.Path != "/"+p.Path && p.Path != "" {
		u.Path, u.RawPath = "/"+p.Path, "/"+url.QueryEscape(p.Path)
	}
	if address := p.settings["hostaddr"]; address != "" {
		query.Set("hostaddr", address)
	}
	u.RawQuery = strings.NewReplacer("%2F", "/", "+", "%20").Replace(query.Encode())
	return u.String()
}
