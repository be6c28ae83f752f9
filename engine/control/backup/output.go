package backup

import "cairn/engine/storage/backup/archive"

// output sends records to the client on a separate goroutine, so that the next fetch overlaps with the
// sending. The records stay in the buffer of their Fetch response, and the Kafka client gets another
// buffer for the meantime.
type output struct {
	w       *archive.Writer
	brokers *brokers
	spare   []byte     // the buffer that the last call of send has taken from the Kafka client
	sending chan error // receives the result of that call; nil once it was received
}

// send starts sending batches from the Kafka client's last response. An error is that of the previous
// call.
func (o *output) send(p archive.Partition, batches []byte) error {
	if err := o.wait(); err != nil {
		return err
	}
	o.spare, o.brokers.response = o.brokers.response, o.spare
	done := make(chan error, 1)
	o.sending = done
	go func() { done <- o.w.Records(p, batches) }()
	return nil
}

// wait returns once all records are sent. Call it before any other use of the archive.Writer.
func (o *output) wait() error {
	if o.sending == nil {
		return nil
	}
	err := <-o.sending
	o.sending = nil
	return err
}
