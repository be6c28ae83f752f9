// Package schemas tests the schema registry on real processes: with real clients, against Java's
// Avro library, through kills, at its limits, and with rights, backups and the site file. Its tests
// are behind the build tag schemas.
//
// testdata/karapace.json is a topic that Karapace wrote, with the responses that Karapace then
// gave.
package schemas
