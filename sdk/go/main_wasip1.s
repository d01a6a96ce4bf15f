// This file lets the package declare the application's main function without a body.
