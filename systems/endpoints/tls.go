package endpoints

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/internal/plaintext"
)

// The values of sslmode, which mean the same as in libpq.
const (
	sslDisable    = "disable"
	sslPrefer     = "prefer"
	sslRequire    = "require"
	sslVerifyCA   = "verify-ca"
	sslVerifyFull = "verify-full"
)

// sslModes lists them from the weakest to the strictest.
var sslModes = []string{sslDisable, sslPrefer, sslRequire, sslVerifyCA, sslVerifyFull}

// stricter returns the stricter of two modes, either of which may be empty.
func stricter(a, b string) string {
	if slices.Index(sslModes, a) > slices.Index(sslModes, b) {
		return a
	}
	return b
}

func (p endpoint) atLeast(mode string) bool { return stricter(p.SSLMode, mode) == p.SSLMode }

// chooseTLS sets the mode and the files, and rejects contradictory settings. given are the URL's own settings. The
// environment can make the default mode stricter, but not weaker.
func (p *endpoint) chooseTLS(given settings) error {
	always := slices.Contains([]string{"rediss", "https", "tls"}, p.Scheme)
	negotiated := protocols[p.Scheme] != nil && protocols[p.Scheme].negotiatesTLS
	files := given["sslrootcert"]+given["sslcert"]+given["sslkey"] != ""
	switch p.SSLMode = given["sslmode"]; {
	case p.SSLMode != "":
	case always || files:
		p.SSLMode = sslVerifyFull
	case negotiated:
		p.SSLMode = stricter(sslPrefer, p.settings["sslmode"])
	default:
		p.SSLMode = sslDisable
	}
	switch {
	case p.SSLMode == sslPrefer && !negotiated:
		return fmt.Errorf("%s cannot negotiate TLS: use an sslmode other than prefer", p.Scheme)
	case !p.atLeast(sslRequire) && (always || files):
		return fmt.Errorf("sslmode=%s contradicts the scheme or the certificates: omit it", p.SSLMode)
	case p.SSLMode == sslDisable:
		return nil
	case p.settings["sslnegotiation"] == "direct":
		p.SSLMode = stricter(p.SSLMode, sslRequire)
	}
	switch root := p.settings["sslrootcert"]; {
	case root == "system" && !exists(root):
		p.SSLMode = sslVerifyFull
	case p.atLeast(sslVerifyCA) || p.atLeast(sslRequire) && (given["sslrootcert"] != "" || exists(root)):
		p.SSLMode, p.SSLRootCert = stricter(p.SSLMode, sslVerifyCA), root
	}
	if given["sslcert"]+given["sslkey"] != "" || exists(p.settings["sslcert"]) {
		p.SSLCert, p.SSLKey = p.settings["sslcert"], p.settings["sslkey"]
	}
	if (p.SSLCert == "") != (p.SSLKey == "") {
		return errors.New("sslcert and sslkey must be given together")
	}
	if list := cmp.Or(p.settings["sslcrl"], p.settings["sslcrldir"]); list != "" && p.atLeast(sslVerifyCA) {
		return fmt.Errorf("coup cannot check the revocation list %s: remove sslcrl, sslcrldir, $PGSSLCRL and "+
			"$PGSSLCRLDIR, or the file", list)
	}
	return nil
}

var tlsVersions = map[string]uint16{"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.0": tls.VersionTLS10,
	"tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}

// limitVersions applies the settings for the version of TLS. None allows one before 1.2.
func limitVersions(config *tls.Config, s settings) error {
	for _, name := range []string{"ssl_min_protocol_version", "ssl_max_protocol_version", "tls_version"} {
		var versions []uint16
		for word := range strings.SplitSeq(strings.ToLower(s[name]), ",") {
			version, known := tlsVersions[strings.TrimSpace(word)]
			if !known {
				return fmt.Errorf("%s must be a version such as TLSv1.3", name)
			}
			versions = append(versions, version)
		}
		if name == "ssl_max_protocol_version" {
			config.MaxVersion = slices.Max(versions)
		} else {
			config.MinVersion = max(config.MinVersion, tls.VersionTLS12, slices.Min(versions))
		}
	}
	return nil
}

// tlsConfig returns the TLS settings of an endpoint, or nil if it does not use TLS. The certificate is checked against
// the host name in the URL, whichever address that resolves to.
func tlsConfig(p endpoint) (*tls.Config, error) {
	if p.SSLMode == sslDisable {
		return nil, nil
	}
	config := &tls.Config{ServerName: p.Host, InsecureSkipVerify: p.SSLMode != sslVerifyFull}
	if err := limitVersions(config, p.settings); err != nil {
		return nil, err
	}
	if p.settings["sslsni"] == "0" {
		config.ServerName, config.InsecureSkipVerify = "", true
	}
	if p.SSLRootCert != "" {
		text, err := plaintext.ReadConfig(p.SSLRootCert)
		if err != nil {
			return nil, fmt.Errorf("sslrootcert: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("sslrootcert: %s has no certificate in PEM format", p.SSLRootCert)
		}
	}
	if p.SSLCert != "" {
		certificate, noCertificate := plaintext.ReadBytes(p.SSLCert)
		key, noKey := plaintext.ReadBytes(p.SSLKey)
		own, err := tls.X509KeyPair(certificate, key)
		if err = cmp.Or(noCertificate, noKey, err); err != nil {
			return nil, fmt.Errorf("sslcert and sslkey: %w", err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	if p.atLeast(sslVerifyCA) && config.InsecureSkipVerify {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
			if p.SSLMode == sslVerifyFull {
				options.DNSName = p.Host
			}
			for _, c := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(c)
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return config, nil
}
