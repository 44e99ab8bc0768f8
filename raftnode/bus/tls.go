package bus

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"

	"coup/raftnode/raft"
)

// MutualTLS returns the TLS configuration for a bus. It loads this node's certificate and key, and the certificate
// authority that signs all nodes' certificates, from PEM files.
//
// A certificate identifies a node by having the node's ID as a DNS name, regardless of its address. Both ends of a
// stream present their certificates. The certificate and key are reloaded when their files change, and a pair that
// fails to load is reported to log.
func MutualTLS(certificate, key, authority string, log *slog.Logger) (*tls.Config, error) {
	own := &renewed{certificate: certificate, key: key, log: log}
	if _, err := own.get(); err != nil {
		return nil, fmt.Errorf("bus: load this node's certificate: %w", err)
	}
	pool, err := Authority(authority)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own.get() },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own.get() },
		RootCAs:              pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}, nil
}

// Authority reads the certificates of the authority that signs nodes' certificates.
func Authority(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("bus: load the CA certificate: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("bus: %s contains no certificate", file)
	}
	return pool, nil
}

// credentials returns the credentials for a stream to a peer or, if to is empty, for incoming streams.
func (b *GRPC) credentials(to raft.NodeID) credentials.TransportCredentials {
	if b.o.TLS == nil {
		return insecure.NewCredentials()
	}
	c := b.o.TLS.Clone()
	c.ServerName = string(to)
	return credentials.NewTLS(c)
}

// proves checks that the other end of a stream presented a certificate for id. Without TLS, it always succeeds.
func (b *GRPC) proves(ctx context.Context, id raft.NodeID) error {
	if b.o.TLS == nil {
		return nil
	}
	p, _ := peer.FromContext(ctx)
	if p == nil {
		return errors.New("no information about the peer is available")
	}
	info, secured := p.AuthInfo.(credentials.TLSInfo)
	if !secured || len(info.State.PeerCertificates) == 0 {
		return errors.New("no certificate was presented")
	}
	return info.State.PeerCertificates[0].VerifyHostname(string(id))
}
