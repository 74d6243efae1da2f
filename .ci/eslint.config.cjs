// The rules of eslint. ./dev lint applies them to new files only (.ci/dev/new_files.py), and names
// the folder of these two packages in NODE_PATH.
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [js.configs.recommended, { languageOptions: { globals: globals.node } }];
