package endpoints

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"coup/internal/plaintext"
	"coup/systems/file"
)

// tlsConfig returns the TLS settings of an endpoint, or nil if it does not use TLS. The certificate is checked against
// the host name in the URL, whichever address that resolves to.
func tlsConfig(p file.Endpoint) (*tls.Config, error) {
	if p.SSLMode == sslDisable {
		return nil, nil
	}
	config := &tls.Config{ServerName: p.Host, InsecureSkipVerify: p.SSLMode != sslVerifyFull}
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
		own, err := tls.LoadX509KeyPair(p.SSLCert, p.SSLKey)
		if err != nil {
			return nil, fmt.Errorf("sslcert and sslkey: %w", err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	if p.SSLMode == sslVerifyCA {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
			for _, c := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(c)
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return config, nil
}
