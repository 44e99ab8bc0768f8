package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
)

// nodeKey is the context key for the target node's ID in an HTTPS request.
type nodeKey struct{}

// secure performs the TLS handshake on raw with the node named in ctx.
func secure(ctx context.Context, raw net.Conn, o Options) (net.Conn, error) {
	id, _ := ctx.Value(nodeKey{}).(string)
	c := o.TLS.Clone()
	c.NextProtos = []string{"http/1.1"}
	if c.ServerName = id; o.AnyNode {
		c.InsecureSkipVerify = true // VerifyConnection does the same checks, except for the name
		c.VerifyConnection = func(s tls.ConnectionState) error { return verifyServer(s, c.RootCAs) }
	}
	secured := tls.Client(raw, c)
	if err := secured.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return secured, nil
}

// verifyServer checks that the peer has a server certificate issued by one of the authorities. It does not check the
// name.
func verifyServer(s tls.ConnectionState, authorities *x509.CertPool) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("the server has no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		between.AddCert(c)
	}
	_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: authorities, Intermediates: between,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
	return err
}
