package quorum

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/credentials"
)

// tlsFiles is the content of a TLS directory.
type tlsFiles struct {
	// Nil stands for the CAs of the system.
	cas *x509.CertPool
	// Empty if the caller has no certificate.
	own tls.Certificate
}

func readTLSFiles(s settings) (files tlsFiles, err error) {
	if s.tlsDir == "" {
		return files, nil
	}
	if _, err := os.Stat(s.tlsDir); err != nil {
		return files, err
	}
	caFile := filepath.Join(s.tlsDir, "ca.crt")
	if text, err := os.ReadFile(caFile); err == nil {
		files.cas = x509.NewCertPool()
		if !files.cas.AppendCertsFromPEM(text) {
			return files, fmt.Errorf("%s has no PEM certificate", caFile)
		}
	} else if !s.systemCAs || !errors.Is(err, fs.ErrNotExist) {
		return files, err
	}
	chain, key := filepath.Join(s.tlsDir, "tls.crt"), filepath.Join(s.tlsDir, "tls.key")
	if isMissing(chain) && isMissing(key) {
		return files, nil
	}
	if files.own, err = tls.LoadX509KeyPair(chain, key); err != nil {
		return files, fmt.Errorf("%s and %s are not a valid key pair: %w", chain, key, err)
	}
	return files, nil
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// reloadingTLS makes each connection with the files of that moment.
type reloadingTLS struct {
	// Supplies the methods that do not depend on the files.
	credentials.TransportCredentials
	settings settings

	mutex sync.Mutex
	good  tlsFiles
}

func newReloadingTLS(s settings) (*reloadingTLS, error) {
	if s.tlsConfig != nil && s.tlsDir != "" {
		return nil, errors.New("quorum: WithTLSConfig and WithTLSDir are mutually exclusive")
	}
	files, err := readTLSFiles(s)
	if err != nil {
		return nil, fmt.Errorf("quorum: WithTLSDir: cannot use the TLS directory: %w", err)
	}
	return &reloadingTLS{TransportCredentials: credentials.NewTLS(nil), settings: s, good: files}, nil
}

func (r *reloadingTLS) Clone() credentials.TransportCredentials { return r }

func (r *reloadingTLS) files() tlsFiles {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	// A caller whose certificate is being replaced must not connect as anonymous meanwhile.
	files, err := readTLSFiles(r.settings)
	if err == nil && (files.own.PrivateKey != nil || r.good.own.PrivateKey == nil) {
		r.good = files
	}
	return r.good
}

// config returns a new value each time.
func (r *reloadingTLS) config() *tls.Config {
	config := r.settings.tlsConfig.Clone()
	if config == nil {
		files := r.files()
		config = &tls.Config{RootCAs: files.cas, Certificates: []tls.Certificate{files.own}}
	}
	// By default, Go withholds a certificate of a CA that the node does not name. The caller would
	// then be anonymous without knowing why.
	if own := config.Certificates; len(own) == 1 && config.GetClientCertificate == nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &own[0], nil
		}
	}
	return config
}

// ClientHandshake gets the host of the node as its authority, because the resolver names it.
func (r *reloadingTLS) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	config := r.config()
	if name := r.settings.serverName; isURI(name) {
		// Go's own check knows no URIs, so verifyURI replaces it.
		config.InsecureSkipVerify = true
		further := config.VerifyConnection
		config.VerifyConnection = func(state tls.ConnectionState) error {
			err := verifyURI(state.PeerCertificates, config.RootCAs, name)
			if err == nil && further != nil {
				err = further(state)
			}
			return err
		}
	} else {
		authority = cmp.Or(name, config.ServerName, authority)
	}
	secured, info, err := credentials.NewTLS(config).ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, explainHandshake(err)
	}
	return secured, info, nil
}

func isURI(name string) bool { return strings.Contains(name, ":") && net.ParseIP(name) == nil }

var errOtherURI = errors.New("the node's certificate does not have the URI")

func verifyURI(chain []*x509.Certificate, cas *x509.CertPool, name string) error {
	options := x509.VerifyOptions{Roots: cas, Intermediates: x509.NewCertPool()}
	for _, intermediate := range chain[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return err
	}
	if !slices.ContainsFunc(chain[0].URIs, func(uri *url.URL) bool { return uri.String() == name }) {
		return fmt.Errorf("%w %s, but %v", errOtherURI, name, chain[0].URIs)
	}
	return nil
}

// explainHandshake adds the likely cause to the error.
func explainHandshake(err error) error {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; put the cluster's CA into ca.crt of WithTLSDir, or into RootCAs", err)
	case errors.As(err, new(x509.HostnameError)), errors.Is(err, errOtherURI):
		return fmt.Errorf("%w; pass one of its names to WithTLSServerName", err)
	case errors.As(err, new(tls.RecordHeaderError)):
		return fmt.Errorf("%w; the node probably runs without TLS", err)
	}
	return err
}
