package kafkaserver

// codeNone is the error code for success. Package kerr has all other codes.
const codeNone int16 = 0
