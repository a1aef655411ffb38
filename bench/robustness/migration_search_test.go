package robustness

// searchWrites uses every write command of the search module.
const searchWrites = "FT.CREATE later PREFIX 1 doc: SCHEMA n NUMERIC|FT.DROPINDEX dropped"
