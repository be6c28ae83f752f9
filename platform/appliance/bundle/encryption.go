package bundle

// EncryptionMark is a text in every program that can open an encrypted data partition, which has that
// name in the device mapper. The image of such a program has EncryptionFile on its boot partition.
const (
	EncryptionMark = "cairn-encrypted-data"
	EncryptionFile = "luks2.txt"
)
