// The rules of eslint. ./dev lint applies them to new files only (tools/dev/new_files.py), and
// names the folder of these two packages in NODE_PATH.
const js = require('@eslint/js');
const globals = require('globals');

const PAGE = ['client/quorumctl/console/page/*.js'];

module.exports = [
  js.configs.recommended,
  { ignores: PAGE, languageOptions: { globals: globals.node } },
  { files: PAGE, languageOptions: { globals: globals.browser } },
];
