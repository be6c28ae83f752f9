package bundle

// SetupFile is the file in an image's initramfs that says how a new machine may be claimed.
const SetupFile = "etc/cairn/setup"

// The contents of SetupFile. An image without the file is SetupOpen.
const (
	SetupOpen = "open" // by any browser in the machine's subnet
	SetupCode = "code" // only with the code on the machine's screen
	SetupOff  = "off"  // not at all: the machine needs a cairn.toml
)
