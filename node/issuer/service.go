package issuer

import (
	"context"
	"crypto/x509"
	"time"

	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol/exchange"
	"dfs/internal/wire/enrolpb"
)

// service is the Enrolment service. Package access has checked the caller's role. enrol.proto describes the calls.
type service struct {
	enrolpb.UnimplementedEnrolmentServer
	*Issuer
}

func (s *service) ListCertificates(ctx context.Context, _ *enrolpb.ListCertificatesRequest,
) (*enrolpb.ListCertificatesResponse, error) {
	r, err := s.change(ctx, nil)
	if err != nil {
		return nil, err
	}
	members := s.replica.Members()
	out := &enrolpb.ListCertificatesResponse{Ca: r.Trust.Current().String()}
	for _, e := range r.Entries {
		out.Certificates = append(out.Certificates, &enrolpb.Certificate{
			Name: e.Name, Grant: grantMessage(e.Grant), Key: e.Key, Token: tokenID(e.Token),
			Node: e.Node, Member: memberNamed(members, e.Node) != nil,
			Enrolled: e.Enrolled.Unix(), Expires: e.Expires.Unix(), Expired: time.Now().After(e.Expires), Issuer: e.Issuer,
		})
	}
	return out, nil
}

// Revoke never takes a member's keys. So the nodes always accept each other, and each has a working admin identity.
func (s *service) Revoke(ctx context.Context, in *enrolpb.RevokeRequest) (*enrolpb.RevokeResponse, error) {
	var removed []string
	_, err := s.change(ctx, func(r *roster.Roster) error {
		switch e := r.Named(in.GetName()); {
		case e == nil:
			return errors.New(errors.KindNotExist, "no certificate is named %.200q: dfs cert ls lists the names",
				token.Redact(in.GetName()))
		case memberNamed(s.replica.Members(), e.Node) != nil:
			return errors.New(errors.KindBusy, "%s belongs to the member %s, and is revoked only with it: dfs node remove %s",
				e.Name, e.Node, e.Node)
		case e.Node != "" && e.Node != e.Name:
			return errors.New(errors.KindBusy, "%s belongs to the node %s, and is revoked only with it: dfs cert revoke %s",
				e.Name, e.Node, e.Node)
		}
		removed = r.Remove(in.GetName())
		return nil
	})
	return &enrolpb.RevokeResponse{Names: removed}, err
}

func (s *service) RotateCA(ctx context.Context, in *enrolpb.RotateCARequest) (*enrolpb.RotateCAResponse, error) {
	return &enrolpb.RotateCAResponse{}, s.rotate(ctx, in.GetFrom())
}

func (s *service) Renew(ctx context.Context, in *enrolpb.RenewRequest) (*enrolpb.RenewResponse, error) {
	peer, err := callerOf(ctx)
	if err != nil {
		return nil, err
	}
	known := s.store.known.Load()
	if in.GetUnlessCa() == known.Trust.Current().String() {
		return &enrolpb.RenewResponse{}, nil
	}
	cert, err := s.renew(ctx, peer, known)
	if err != nil {
		return nil, err
	}
	return &enrolpb.RenewResponse{Certificate: cert.Raw, Cas: known.Trust.CAs, Cross: known.Trust.Cross}, nil
}

func (s *service) Admit(ctx context.Context, in *enrolpb.AdmitRequest) (*enrolpb.AdmitResponse, error) {
	request, err := exchange.Decode[exchange.Request](in.GetRequest())
	if err != nil {
		return nil, err
	}
	reply, err := s.admit(ctx, request, in.GetFrom())
	if err != nil {
		return nil, err
	}
	encoded, err := exchange.Encode(reply)
	return &enrolpb.AdmitResponse{Reply: encoded}, err
}

func (s *service) RecordCertificate(ctx context.Context, in *enrolpb.RecordCertificateRequest,
) (*enrolpb.RecordCertificateResponse, error) {
	cert, err := x509.ParseCertificate(in.GetCertificate())
	if err != nil {
		return nil, errors.New(errors.KindInvalid, "the certificate is damaged: %w", err)
	}
	return &enrolpb.RecordCertificateResponse{}, s.recordCertificate(ctx, cert, in.GetOwnAdmin())
}

func (s *service) OfferCA(_ context.Context, in *enrolpb.OfferCARequest) (*enrolpb.OfferCAResponse, error) {
	return &enrolpb.OfferCAResponse{}, s.keys.keepOffer(in.GetCa())
}

// FetchCA checks the caller again. A node that was removed just before the rotation may still have a connection, but
// every roster that has the new CA has the removal too.
func (s *service) FetchCA(ctx context.Context, _ *enrolpb.FetchCARequest) (*enrolpb.FetchCAResponse, error) {
	peer, err := callerOf(ctx)
	if err != nil {
		return nil, err
	}
	ca := s.keys.authority()
	if _, err := s.Enrolled(ctx, peer); err != nil {
		return nil, err
	}
	pem, err := ca.Marshal()
	return &enrolpb.FetchCAResponse{Ca: pem}, err
}

func callerOf(ctx context.Context) (pki.Peer, error) {
	peer, ok := access.CallerPeer(ctx)
	if !ok {
		return pki.Peer{}, errors.New(errors.KindPermission, "the call needs a certificate")
	}
	return peer, nil
}

func grantMessage(g roster.Grant) *enrolpb.Grant {
	return &enrolpb.Grant{
		Role: string(g.Role), Uid: g.UID, Gid: g.GID, Groups: g.Groups, Subtree: g.Subtree, ReadOnly: g.ReadOnly,
	}
}
