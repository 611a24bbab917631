// verify_ek CA.der EK.der: verifies an EK certificate with Go's crypto/x509.
package main

import (
	"crypto/x509"
	"log"
	"os"
)

func load(path string) *x509.Certificate {
	der, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		log.Fatalf("%s: %v", path, err)
	}
	return certificate
}

func main() {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	options.Roots.AddCert(load(os.Args[1]))
	if _, err := load(os.Args[2]).Verify(options); err != nil {
		log.Fatal(err)
	}
}
