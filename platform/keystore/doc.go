// Package keystore reads the key stores and trust stores named in ZooKeeper and Kafka settings:
// PEM, JKS, JCEKS and PKCS12 files with their passwords. It returns them in the form that
// crypto/tls needs, and reloads files that change.
//
// It has its own decoders. github.com/pavlo-v-chernykh/keystore-go cannot read a JKS file without
// its password, which Kafka users often omit for trust stores. software.sslmate.com/src/go-pkcs12
// cannot read a store with both keys and trusted certificates, and does not limit the number of key
// derivation iterations.
//
// The files are treated as untrusted input: sizes and CPU work are bounded. Every error names the
// file and the reason, and contains no secret.
//
// The package does not log, and no goroutine outlives a call. The owner of a Keys runs Follow on
// its own goroutine.
//
//   - source.go, format.go: reading a store and detecting its format
//   - pem.go, jks.go, pkcs12.go, ber.go: the formats
//   - pbe.go, legacy.go, rc2.go: password-based encryption
//   - contents.go: keys, certificates and chains
//   - keys.go: reloading
//   - usable.go, expiry.go: problems to report to the operator
package keystore
