// dd-trace sees only modules that are loaded by `require`, so ES modules reach index.js through this one.
const Kafka = require('./index.js')

// The implementation is passed in, because it exists both as an ES module and as CommonJS.
module.exports = (Implementation) => Object.assign(Kafka, { Implementation })
