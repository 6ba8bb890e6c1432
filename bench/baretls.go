package main

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"syscall"
	"time"
)

// barePieceBytes is about the size of one of dfs's records.
const barePieceBytes = 256 << 10

// bareTLSCost returns the processor time that a tls.Conn with default settings adds, at both ends together, to
// sending that many bytes over loopback.
func bareTLSCost(total int) (time.Duration, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return 0, err
	}
	template := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return 0, err
	}
	config := &tls.Config{
		Certificates:       []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		InsecureSkipVerify: true, // the peer is this process
	}
	plain, err := transferCost(total, nil)
	if err != nil {
		return 0, err
	}
	secure, err := transferCost(total, config)
	return secure - plain, err
}

// transferCost returns the processor time of one transfer. A nil config means plain TCP.
func transferCost(total int, config *tls.Config) (time.Duration, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	sender, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return 0, err
	}
	defer sender.Close()
	receiver, err := l.Accept()
	if err != nil {
		return 0, err
	}
	if config != nil {
		sender, receiver = tls.Client(sender, config), tls.Server(receiver, config)
	}
	before, err := ownCPU()
	if err != nil {
		return 0, cmp.Or(err, receiver.Close())
	}
	repeat := func(transfer func([]byte) (int, error)) (err error) {
		piece := make([]byte, barePieceBytes)
		for done := 0; done < total && err == nil; done += len(piece) {
			_, err = transfer(piece)
		}
		return err
	}
	received := make(chan error, 1)
	go func() {
		defer receiver.Close()
		received <- repeat(func(p []byte) (int, error) { return io.ReadFull(receiver, p) })
	}()
	if err := repeat(sender.Write); err != nil {
		return 0, err
	}
	if err := <-received; err != nil {
		return 0, err
	}
	after, err := ownCPU()
	return after - before, err
}

func ownCPU() (time.Duration, error) {
	var usage syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), err
}
