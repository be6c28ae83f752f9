package signing

import (
	"bytes"

	"github.com/foxboron/go-uefi/authenticode"
	"github.com/foxboron/go-uefi/efi/signature"
	"github.com/foxboron/go-uefi/efi/util"
	"github.com/foxboron/go-uefi/efivar"
)

// owner is the GUID that marks cairn's entries in the firmware's databases.
const owner = "6361726e-5362-4f77-8101-c0ffee00ca12"

// Sign returns an EFI executable with an Authenticode signature added. Signatures by other keys
// stay valid.
func (k Key) Sign(executable []byte) ([]byte, error) {
	file, err := authenticode.Parse(bytes.NewReader(executable))
	if err != nil {
		return nil, err
	}
	if signed, _ := file.Verify(k.Certificate); signed { // an error means that it is not
		return executable, nil
	}
	if _, err := file.Sign(k.private, k.Certificate); err != nil {
		return nil, err
	}
	return file.Bytes(), nil
}

// Enrolment returns the files PK.auth, KEK.auth and db.auth by name. Each is an authenticated write
// of the firmware variable, which then holds only this key's certificate.
func (k Key) Enrolment() (map[string][]byte, error) {
	database := signature.NewSignatureDatabase()
	if err := database.Append(signature.CERT_X509_GUID, *util.StringToGUID(owner), k.Certificate.Raw); err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, variable := range []efivar.Efivar{efivar.PK, efivar.KEK, efivar.Db} {
		_, write, err := signature.SignEFIVariable(variable, database, k.private, k.Certificate)
		if err != nil {
			return nil, err
		}
		files[variable.Name+".auth"] = write.Bytes()
	}
	return files, nil
}
